import { constants } from "node:os";
import { execa } from "execa";
import { prepareAccessFile } from "../../cluster/secrets/access.ts";
import { findKubectl, findTalosctl } from "../../cluster/tools/programs.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { Castle } from "../../spec/castle.ts";
import { resolveNodeName } from "../../spec/node-names.ts";
import type { Context } from "../context.ts";
import type { FileFlags } from "../flags.ts";
import { createClusterCommand } from "../cluster-command.ts";
import type { PrintedResult } from "../output.ts";

export const runKubectl = createClusterCommand(async (context, _: FileFlags, ...args: readonly string[]) => {
  const { path } = await prepareAccessFile(context, "kubeconfig");
  return runTool(context, await findKubectl(context, context.castle), args, { KUBECONFIG: path });
});

export const runTalosctl = createClusterCommand(async (context, _: FileFlags, ...args: readonly string[]) => {
  const { castle } = context;
  const { path } = await prepareAccessFile(context, "talosconfig");
  const addressed = args.map((word, index) => replaceNodeNames(castle, word, args[index - 1]));
  return runTool(context, await findTalosctl(context, castle), addressed, { TALOSCONFIG: path });
});

/** Runs a program attached to this terminal, and passes on its exit code. */
export async function runTool(
  { process, terminated }: Context,
  program: string,
  args: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<PrintedResult> {
  const { exitCode, signal, code } = await execa(program, args, {
    env,
    stdio: "inherit",
    reject: false,
    cancelSignal: terminated,
  });
  if (code === "ENOENT") throw new CastleError("command/missing", { message: `${program} is not installed` });
  process.exitCode = exitCode ?? (signal === undefined ? 1 : 128 + constants.signals[signal]);
  return { kind: "Passed" };
}

/** fortress-cp-1 → its address: talosctl knows nodes by their addresses only. */
function replaceNodeNames(castle: Castle, word: string, previous = ""): string {
  const prefix = /^(?:--nodes=|-n=?)/.exec(word)?.[0] ?? "";
  // A node may be named like a command or a service, such as "dashboard" or "etcd".
  const expectsNodes = prefix !== "" || /^(-[en]|(--[a-z-]*)?(endpoint|node)s?)$/.test(previous);
  if (!expectsNodes && !word.startsWith(`${castle.name}-`)) return word;
  const names = word
    .slice(prefix.length)
    .split(",")
    .map((name) => resolveNodeName(castle, name));
  const nodes = names.map((name) => castle.nodes.find((node) => node.name === name));
  return nodes.every((node) => node !== undefined)
    ? prefix + nodes.map(({ address }) => address).join(",")
    : word;
}
