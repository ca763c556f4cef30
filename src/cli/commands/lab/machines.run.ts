import { createReadStream } from "node:fs";
import { buffer } from "node:stream/consumers";
import { stat } from "node:fs/promises";
import { stripVTControlCharacters } from "node:util";
import { type PowerAction, prepareExec, readConsole, setPower } from "../../../features/lab/machines.ts";
import { tryPoll } from "../../../support/poll.ts";
import type { Context } from "../../context.ts";
import { createResult } from "../../create-result.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { assertNoJsonWithFollow, createCommand } from "../../output.ts";
import { runTool } from "../tools.run.ts";
import type { ExecFlags, LogFlags } from "./machines.ts";

export const printConsole = createCommand(
  async (context, { file, output, follow }: LogFlags, node: string) => {
    if (follow) assertNoJsonWithFollow(output);
    const { lab, path, text } = await readConsole(context, file, node);
    if (!follow) return createResult({ kind: "LabLog", data: { lab, machine: node, text }, text });
    context.process.stdout.write(text);
    await followFile(context, path);
    return { kind: "Passed" };
  },
);

/** Prints new content of a file until castle is interrupted. A truncated file is read again from its start. */
async function followFile({ signal, process }: Context, path: string): Promise<void> {
  const sizeNow = async () => (await stat(path).catch(() => undefined))?.size ?? 0;
  let from = await sizeNow();
  const printNewBytes = async () => {
    const size = await sizeNow();
    if (size < from) from = 0;
    if (size === from) return;
    const bytes = await buffer(createReadStream(path, { start: from, end: size - 1 }));
    process.stdout.write(stripVTControlCharacters(bytes.toString()));
    from += bytes.length;
  };
  await tryPoll(printNewBytes, { interval: 200, timeout: Infinity, signal }).catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}

/** Runs a program in a machine with this terminal, and exits with its exit code. */
export const execInMachine = createCommand(async (context, flags: ExecFlags, ...words: readonly string[]) => {
  const [node = "", ...command] = words;
  const { stdin, stdout } = context.process;
  const hasTerminal = stdin.isTTY === true && stdout.isTTY === true;
  const [program = "", ...args] = await prepareExec(context, { ...flags, node, command, hasTerminal });
  return runTool(context, program, args, {});
});

const POWER_RESULTS = { on: "is on", off: "has shut down", cut: "lost power" } as const;

export function switchPower(
  action: PowerAction,
): (flags: FileFlags & OutputFlags, ...args: readonly [string]) => Promise<void> {
  return createCommand(async (context, { file }: FileFlags & OutputFlags, node: string) => {
    const data = await setPower(context, file, node, action);
    return createResult({ kind: "LabPower", data, text: `${data.machine} ${POWER_RESULTS[action]}` });
  });
}
