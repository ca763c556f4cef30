import { kill } from "node:process";
import { expect, it } from "vitest";
import { runProgram } from "./program.ts";

const shell = (script: string, call: Partial<Parameters<typeof runProgram>[2]> = {}) =>
  runProgram("/bin/sh", ["-c", script], { timeout: 60_000, ...call });

it("returns output, errors and exit code of a program that reads its input", async () => {
  const end = await shell('cat; echo "$TEXT" >&2; exit 3', { input: "input", env: { TEXT: "error" } });
  expect(end).toMatchObject({ exitCode: 3, endedBy: undefined, stopped: undefined });
  expect([end?.stdout.toString(), end?.stderr.toString()]).toEqual(["input", "error\n"]);
});

it("returns undefined for a program that does not exist", async () => {
  expect(await runProgram("/nowhere/program", [], { timeout: 60_000 })).toBeUndefined();
});

it("tolerates a program that does not read its input", async () => {
  const end = await shell("exec 0<&-; exit 0", { input: Buffer.alloc(4 * 1024 * 1024) });
  expect(end?.exitCode).toBe(0);
});

it("at the timeout, also terminates child processes that hold the program's pipes", async () => {
  const end = await shell("sleep 600 & echo $!; wait", { timeout: 200 });
  expect(end).toMatchObject({ stopped: "late", exitCode: undefined, endedBy: "SIGTERM" });
  expect(await stateOf(end?.stdout.toString())).toMatch(/^(?:Z|$)/);
});

it("kills a program that ignores SIGTERM, and does not wait for its detached children", async () => {
  const end = await shell("trap '' TERM; setsid sleep 20 & echo $!; while :; do sleep 1; done", {
    timeout: 200,
  });
  expect(end).toMatchObject({ stopped: "late", endedBy: "SIGKILL" });
  kill(Number(end?.stdout.toString()), "SIGKILL");
});

it("stops a program when it is interrupted, even before it has started", async () => {
  const { signal, abort } = interruption();
  const running = shell("sleep 600", { signal });
  abort();
  expect((await running)?.stopped).toBe("interrupted");
  expect((await shell("sleep 600", { signal }))?.stopped).toBe("interrupted");
});

/** The state as ps prints it; Z: the process has ended, and its parent has not reaped it. */
async function stateOf(pid = "0"): Promise<string> {
  const end = await runProgram("ps", ["-o", "stat=", "-p", pid.trim()], { timeout: 60_000 });
  return end?.stdout.toString() ?? "no ps";
}

function interruption() {
  const controller = new AbortController();
  return { signal: controller.signal, abort: () => controller.abort() };
}
