import { open, stat } from "node:fs/promises";
import { constants } from "node:os";
import { stripVTControlCharacters } from "node:util";
import { execa } from "execa";
import { assertRoot } from "../../../cluster/context/lab.ts";
import { readSpecFile } from "../../../cluster/context/spec-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runStep } from "../../../support/journal/step.ts";
import { findLab } from "../../../lab/daemon/launch.ts";
import { readSettings } from "../../../lab/daemon/settings.ts";
import type { LabFolders } from "../../../lab/folders.ts";
import { prepareExecCgroup } from "../../../lab/machine/cgroup.ts";
import { consoleSinceBoot } from "../../../lab/machine/console.ts";
import { machineNames, runcRoot } from "../../../lab/machine/names.ts";
import { resolveNodeName } from "../../../spec/node-names.ts";
import { poll } from "../../../support/poll.ts";
import type { Context } from "../../context.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { assertNoJsonWithFollow, createCommand } from "../../output.ts";
import { findMachine, requireRunningLab, resolveLabFolders } from "./labs.run.ts";

interface LogFlags extends FileFlags, OutputFlags {
  readonly follow: boolean;
}

interface ExecFlags extends FileFlags {
  /** Run a program of this host in the machine's network. */
  readonly network: boolean;
}

/** Prints the console output since the last power-on, also of a machine that is off. */
export const printConsole = createCommand(
  async (context, { file, output, follow }: LogFlags, node: string) => {
    if (follow) assertNoJsonWithFollow(output);
    assertRoot(context);
    const folders = await resolveLabFolders(context, file);
    const vmid = await findVmId(context, folders, { file, node });
    const { console } = machineNames({ lab: folders.lab, state: folders.state }, vmid);
    // Firmware and boot loaders clear the screen.
    const text = stripVTControlCharacters(await consoleSinceBoot(console)).replaceAll("\r", "");
    if (!follow) {
      return { kind: "LabLog", data: { lab: folders.lab, machine: node, text }, text };
    }
    context.process.stdout.write(text);
    await followFile(context, console);
    return { kind: "Passed" };
  },
);

async function findVmId(
  context: Context,
  folders: LabFolders,
  { file, node }: { readonly file: string; readonly node: string },
): Promise<number> {
  const running = await findLab(folders);
  if (running !== undefined) return (await findMachine(folders.lab, running.control, node)).vmid;
  const { castle } = await readSpecFile(context, file);
  const wanted = resolveNodeName(castle, node);
  const known = castle.nodes.find(({ name, vmid }) => name === wanted || String(vmid) === node);
  if (known !== undefined) return known.vmid;
  throw new CastleError("lab/unknown-machine", {
    message: `${file} has no node ${node}; it has ${castle.nodes.map(({ name }) => name).join(", ")}`,
  });
}

/** Prints new content of a file until castle is interrupted. A truncated file is read again from its start. */
async function followFile({ signal, process }: Context, path: string): Promise<void> {
  const sizeNow = async () => (await stat(path).catch(() => undefined))?.size ?? 0;
  let from = await sizeNow();
  await poll(
    async () => {
      const size = await sizeNow();
      if (size < from) from = 0;
      if (size > from) {
        const file = await open(path);
        try {
          const { buffer, bytesRead } = await file.read(Buffer.alloc(size - from), 0, size - from, from);
          process.stdout.write(stripVTControlCharacters(buffer.toString("utf8", 0, bytesRead)));
          from += bytesRead;
        } finally {
          await file.close();
        }
      }
      return undefined;
    },
    { interval: 200, timeout: Number.POSITIVE_INFINITY, signal, onTimeout: () => new Error("never") },
  ).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}

/** Runs a program in a machine with this terminal, and exits with its exit code. */
export const execInMachine = createCommand(async (context, flags: ExecFlags, ...words: readonly string[]) => {
  const { file, network } = flags;
  const [node = "", ...programWords] = words;
  assertRoot(context);
  if (programWords.length === 0) {
    throw new CastleError("command/usage", {
      message: "castle lab exec needs a command",
      hint: `castle lab exec ${node} -- ls /`,
    });
  }
  const folders = await resolveLabFolders(context, file);
  const { control } = await requireRunningLab(folders);
  const machine = await findMachine(folders.lab, control, node);
  if (machine.accelerator !== undefined) {
    throw new CastleError("lab/refused", {
      message: `${machine.name} is a virtual machine, and Talos has no shell`,
      hint: `castle talosctl -- -n ${machine.addresses[0]} debug IMAGE runs a container on it`,
    });
  }
  if (machine.state !== "running") {
    throw new CastleError("machine/not-running", {
      message: `${machine.name} is off`,
      hint: `castle lab power on ${machine.name}`,
    });
  }
  const { container, namespace, cgroup } = machineNames(
    { lab: folders.lab, state: folders.state },
    machine.vmid,
  );
  const [program = "", ...args] = network
    ? ["nsenter", `--net=/run/netns/${namespace}`, "--", ...programWords]
    : [
        ...(await buildRuncExec(context, folders)),
        ...(await prepareExecCgroup(cgroup)),
        container,
        ...programWords,
      ];
  const { exitCode, signal, code } = await execa(program, args, {
    stdio: "inherit",
    reject: false,
    cancelSignal: context.terminated,
  });
  if (code === "ENOENT") throw new CastleError("command/missing", { message: `${program} is not installed` });
  context.process.exitCode = exitCode ?? 128 + (signal === undefined ? 0 : constants.signals[signal]);
  return { kind: "Passed" };
});

async function buildRuncExec({ process }: Context, folders: LabFolders): Promise<readonly string[]> {
  const settings = await readSettings(folders);
  if (settings === undefined) throw new Error(`lab ${folders.lab} runs without settings`);
  const terminal = process.stdin.isTTY === true && process.stdout.isTTY === true ? ["--tty"] : [];
  return [settings.parts.runc, "--root", runcRoot(folders.lab), "exec", ...terminal];
}

const POWER_RESULTS = { on: "is on", off: "has shut down", cut: "lost power" } as const;

export const powerOn = switchPower("on");
export const powerOff = switchPower("off");
export const cutPower = switchPower("cut");

function switchPower(action: "on" | "off" | "cut") {
  return createCommand(async (context, { file }: FileFlags & OutputFlags, node: string) => {
    const folders = await resolveLabFolders(context, file);
    const { control } = await requireRunningLab(folders);
    const machine = await findMachine(folders.lab, control, node);
    await runStep(context.report, { id: "power", title: `${machine.name}: power ${action}` }, async () => {
      await control.call("power", { vmid: machine.vmid, action });
      return undefined;
    });
    return {
      kind: "LabPower",
      data: { lab: folders.lab, machine: machine.name, action },
      text: `${machine.name} ${POWER_RESULTS[action]}`,
    };
  });
}
