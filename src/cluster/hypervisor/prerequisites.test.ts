import { copyFile, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { fakeTerminal } from "../../../test/fixtures/cli-context.ts";
import { serveOnLoopback } from "../../../test/fixtures/loopback-server.ts";
import { loadCastle } from "../config/spec-file.ts";
import { ensurePrerequisites } from "./prerequisites.ts";

let cwd = "";
beforeEach(async () => {
  cwd = await mkdtemp(join(tmpdir(), "castle-ready-"));
  await writeFile(join(cwd, "castle.yaml"), "castle: fortress\nhypervisor: lab\n");
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(cwd, { recursive: true });
});

function load(env: Record<string, string> = {}) {
  const { context } = fakeTerminal({ cwd });
  return loadCastle({ ...context, env: { ...context.env, ...env } }, "castle.yaml");
}

test("a Proxmox cluster's missing token is reported before anything is built", async () => {
  await copyFile(new URL("../../../examples/rack/castle.yaml", import.meta.url), join(cwd, "castle.yaml"));
  await expect(ensurePrerequisites(await load(), false)).rejects.toMatchObject({
    code: "infra/token-missing",
  });
  expect(await readdir(cwd)).toEqual(["castle.yaml"]);
});

test("everything that a lab lacks is listed at once, and nothing is installed while a problem would remain", async () => {
  vi.stubEnv("PATH", cwd);
  await expect(ensurePrerequisites(await load(), true)).rejects.toMatchObject({
    code: "lab/not-root",
    message: expect.stringMatching(/requires root[^]*not installed: ip, .*git, go 1\.26[^]*terraform/),
    hint: expect.stringMatching(/sudo[^]*install Go[^]*OpenTofu/),
  });
  expect(await readdir(cwd)).toEqual(["castle.yaml"]);
});

test("CASTLE_PARTS_SOURCE=download reports failed downloads and does not require a compiler", async () => {
  vi.stubEnv("PATH", cwd);
  const { url } = await serveOnLoopback((_, response) => response.writeHead(404).end());
  const ready = ensurePrerequisites(
    await load({ CASTLE_PARTS_SOURCE: "Download", CASTLE_MIRROR: url }),
    false,
  );
  await expect(ready).rejects.toThrow("127.0.0.1");
  await expect(ready).rejects.not.toThrow("gcc");
});

test.each([
  [{ CASTLE_PARTS_SOURCE: "compile" }, /auto, build or download/],
  [{ CASTLE_PARTS_SOURCE: "auto", CASTLE_MIRROR: "mirror.lan" }, /CASTLE_MIRROR|https:/],
])("a wrong setting is refused: %j", async (env, hint) => {
  await expect(ensurePrerequisites(await load(env), false)).rejects.toMatchObject({
    hint: expect.stringMatching(hint),
  });
});
