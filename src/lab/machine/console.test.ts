import { mkdtemp, readFile, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import {
  rotateConsole,
  rotatedConsolePath,
  openConsole,
  consoleSinceBoot,
  findFatalError,
  hasBeenReady,
} from "./console.ts";

let folder: string;
let path: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-console-"));
  path = join(folder, "console.log");
});
afterEach(() => rm(folder, { recursive: true }));

test("only the console output since the last boot is returned", async () => {
  const first = await openConsole(path);
  await first.write("[talos] reset sequence: 2 phase(s)\n");
  await first.close();
  const second = await openConsole(path);
  await second.write("hello\n");
  await second.close();
  expect(await consoleSinceBoot(path)).toBe("hello\n");
});

test("a rotated console is still read, and an open console continues in the truncated file", async () => {
  const file = await openConsole(path);
  await file.write("before\n");
  await rotateConsole(path, 10);
  await file.write("after\n");
  await file.close();
  expect(await readFile(path, "utf8")).toBe("after\n");
  expect(await readFile(rotatedConsolePath(path), "utf8")).toContain("before\n");
  expect(await consoleSinceBoot(path)).toBe("before\nafter\n");
});

test("a short console is not rotated", async () => {
  const file = await openConsole(path);
  await file.close();
  await rotateConsole(path, 1000);
  expect(await readFile(path, "utf8")).toContain("powered on");
});

test("rotating an unreadable console does not fail", async () => {
  await symlink(path, path);
  await expect(rotateConsole(path, 0)).resolves.toBeUndefined();
});

test("a machine counts as ready once it logs readiness in this boot, or after a long run", async () => {
  const first = await openConsole(path);
  await first.write("[talos] machine is running and ready\n");
  expect(await hasBeenReady(path)).toBe(true);
  await first.close();
  const second = await openConsole(path);
  await second.write("[talos] boot sequence: 17 phase(s)\n");
  expect(await hasBeenReady(path)).toBe(false);
  await rotateConsole(path, 10);
  expect(await hasBeenReady(path)).toBe(false);
  await second.write("hours later\n");
  await rotateConsole(path, 10);
  expect(await hasBeenReady(path)).toBe(true);
  await second.close();
});

test.each([
  [
    "[talos] controller runtime goroutine error: fatal controller runtime error: no overlay\n[talos] more\n",
    "fatal controller runtime error: no overlay",
  ],
  ["[talos] boot\npanic: nil map\n\ngoroutine 1\n", "panic: nil map"],
  ["[talos] no cgroups\n[talos] rebooting in 10 seconds\n", "[talos] no cgroups"],
  [
    "[talos] service[kubelet](Waiting): going to restart: panic: nil map\n[talos] controller failed\n",
    undefined,
  ],
])("the fatal error in %j is %j", (output, error) => {
  expect(findFatalError(output)).toBe(error);
});

test("a virtual machine counts as failed only when Talos fails in two consecutive boots", () => {
  const boot = "[ 0.0] Linux version 6\na\nb\n[talos] failed to write GPT\n[talos] rebooting in 10 seconds\n";
  expect(findFatalError(boot)).toBeUndefined();
  expect(findFatalError(boot + boot)).toContain("failed to write GPT");
});
