import { once } from "node:events";
import { execa } from "execa";
import { expect, it } from "vitest";
import { fakeTerminal } from "../../test/fixtures/cli-context.ts";
import { askYesNo } from "./confirm.ts";

/** Writes to both outputs while it cleans up, and exits with 7 when it is done. */
const COMMAND = `
  const { handleSignals } = await import(${JSON.stringify(new URL("signals.ts", import.meta.url).href)});
  const { setTimeout: delay } = await import("node:timers/promises");
  const { signal } = handleSignals(process);
  console.log("ready");
  await delay(20_000, undefined, { signal }).catch(() => {});
  process.kill(process.pid, "SIGHUP");
  for (const output of [process.stdout, process.stderr, process.stdout]) await delay(30, output.write("cleaning"));
  process.exitCode = signal.aborted ? 7 : 0;
`;

it("SIGHUP interrupts, and neither a second one nor closed outputs stop the cleanup", async () => {
  const args = ["--import", "tsx", "--input-type=module", "--eval", COMMAND];
  const child = execa(process.execPath, args, { reject: false, buffer: false });
  await once(child.stdout, "data");
  for (const output of [child.stdout, child.stderr]) output.destroy();
  child.kill("SIGHUP");
  expect((await child).exitCode).toBe(7);
});

it("a question in a closed terminal is answered with no, so that the command can clean up", async () => {
  const { context } = fakeTerminal({ cwd: "/", interactive: true });
  Object.assign(context.process.stdin, { isTTY: true });
  expect(await askYesNo(context, "Continue?")).toBe(false);
});
