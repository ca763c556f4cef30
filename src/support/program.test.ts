import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execPath, kill } from "node:process";
import { expect, it, onTestFinished, vi } from "vitest";
import { identify } from "./process-identity.ts";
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
  const { cwd, waitForChild } = await createChildFolder();
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const running = shell("sleep 600 & echo $! > child; wait", { cwd });
  const child = await waitForChild();
  expect(await identify(child)).toBeDefined();
  vi.advanceTimersToNextTimer();
  expect(await running).toMatchObject({ stopped: "late", exitCode: undefined, endedBy: "SIGTERM" });
  // The kernel closes the pipes of an exiting process first, so the child can still be listed as running.
  await expect.poll(() => identify(child)).toBeUndefined();
});

it("kills a program that ignores SIGTERM, and does not wait for its detached children", async () => {
  const { signal, abort } = interruption();
  const { cwd, waitForChild } = await createChildFolder();
  const script = `process.on("SIGTERM", () => {});
    const { pid } = child_process.spawn("sleep", ["600"], { detached: true, stdio: "inherit" });
    fs.writeFileSync("child", String(pid));`;
  const running = runProgram(execPath, ["-e", script], { cwd, timeout: 60_000, signal });
  const child = await waitForChild();
  abort();
  expect(await running).toMatchObject({ stopped: "interrupted", endedBy: "SIGKILL" });
  kill(child, "SIGKILL");
});

it("stops a program when it is interrupted, even before it has started", async () => {
  const { signal, abort } = interruption();
  const running = shell("sleep 600", { signal });
  abort();
  expect((await running)?.stopped).toBe("interrupted");
  expect((await shell("sleep 600", { signal }))?.stopped).toBe("interrupted");
});

function interruption() {
  const controller = new AbortController();
  return { signal: controller.signal, abort: () => controller.abort() };
}

/** A folder in which a program writes its child's pid to the file `child`. */
async function createChildFolder() {
  const cwd = await mkdtemp(join(tmpdir(), "castle-program-"));
  onTestFinished(() => rm(cwd, { recursive: true }));
  const readChild = async () => Number(await readFile(join(cwd, "child"), "utf8"));
  const waitForChild = async () => {
    await expect.poll(readChild).toBeGreaterThan(0);
    return readChild();
  };
  return { cwd, waitForChild };
}
