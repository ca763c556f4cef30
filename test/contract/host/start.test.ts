import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { expect, onTestFinished, test } from "vitest";
import { ROOT } from "../../suite.ts";

/** With an empty store, and a mirror that refuses every download. */
async function start(wrapper: string, args: readonly string[], PATH = process.env["PATH"]) {
  const home = await mkdtemp(join(tmpdir(), "castle-start-"));
  onTestFinished(() => rm(home, { recursive: true }));
  const env = { HOME: home, CASTLE_MIRROR: "http://127.0.0.1:1" };
  const command = [...args, "env", `PATH=${PATH}`, process.execPath, "scripts/start.js"];
  const result = await execa(wrapper, command, {
    cwd: ROOT,
    env: { ...env, PATH: process.env["PATH"] },
    extendEnv: false,
    reject: false,
  });
  return { exitCode: result.exitCode, stderr: result.stderr, files: await readdir(home) };
}

test.each([
  ["setpriv", ["--bounding-set=-sys_admin,-net_admin"], "it lacks CAP_NET_ADMIN, CAP_SYS_ADMIN"],
  ["unshare", ["--user", "--map-root-user"], "it is root only in a user namespace"],
])(
  "npm start under %s names the reason and what works anyway, and builds nothing",
  async (wrapper, args, reason) => {
    const { exitCode, stderr, files } = await start(wrapper, args);
    expect(stderr).toContain(reason);
    expect(stderr).toContain("npx castle doctor examples/tour");
    expect(stderr).not.toMatch(/modprobe|compile/);
    expect({ exitCode, files }).toEqual({ exitCode: 1, files: [] });
  },
);

test("npm start says how long compiling takes, also if it cannot start", async () => {
  const { exitCode, stderr } = await start("env", [], "/nonexistent");
  expect(stderr).toMatch(/castle has to compile \d+ parts, which takes about \d+ (min|s) on /);
  expect(exitCode).toBe(1);
});
