import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { expect, it, onTestFinished } from "vitest";
import { identify } from "../../src/support/process-identity.ts";
import { ROOT } from "../suite.ts";

it("a test run that is terminated while it builds parts stops the compiler", async () => {
  const folder = await mkdtemp(join(tmpdir(), "castle-build-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const go = `#!/bin/sh
[ "$1" = build ] || exec echo go1.99.0
echo $$ >${folder}/pid
exec sleep 100
`;
  await writeFile(join(folder, "go"), go, { mode: 0o755 });
  const script = `
    const { buildParts } = await import("./test/fixtures/build-parts.ts");
    const { partsStore } = await import("./test/fixtures/parts.ts");
    await buildParts(partsStore, ["vip-warden"]);`;
  const env = {
    PATH: `${folder}:${process.env["PATH"]}`,
    CASTLE_PARTS: join(folder, "parts"),
    CASTLE_GO_CACHES: "",
  };
  const args = ["--import", "tsx", "--input-type=module", "--eval", script];
  const run = execa(process.execPath, args, { cwd: ROOT, env, reject: false });
  const readPid = async () => Number(await readFile(join(folder, "pid"), "utf8"));
  await expect.poll(readPid, { timeout: 60_000 }).toBeGreaterThan(0);
  run.kill();
  expect(await run).toMatchObject({ signal: "SIGTERM" });
  await expect.poll(async () => identify(await readPid()), { timeout: 10_000 }).toBeUndefined();
}, 120_000);
