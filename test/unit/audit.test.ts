import { cp, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { afterAll, beforeAll, expect, test } from "vitest";
import { serveOnLoopback } from "../fixtures/loopback-server.ts";
import { ROOT } from "../suite.ts";

const cwd = await mkdtemp(join(tmpdir(), "castle-audit-"));
const version = "1.0.0";

beforeAll(async () => {
  const manifest = { name: "project", devDependencies: { bundled: version, tool: version } };
  const installed = { version, dev: true };
  const packages = { "": manifest, "node_modules/bundled": installed, "node_modules/tool": installed };
  await mkdir(join(cwd, "dist"));
  await cp(join(ROOT, "scripts/audit.js"), join(cwd, "scripts/audit.mjs"));
  for (const [file, content] of Object.entries({
    "package.json": manifest,
    "package-lock.json": { name: manifest.name, lockfileVersion: 3, packages },
    "dist/libraries.json": [{ name: "bundled", version, path: "node_modules/bundled" }],
  }))
    await writeFile(join(cwd, file), JSON.stringify(content));
});
afterAll(() => rm(cwd, { recursive: true }));

test.each([
  ["fails for a bundled library", "bundled", 1, "bundled 1.0.0 (low): A flaw"],
  ["passes for a development tool", "tool", 0, "No known vulnerabilities in 1 bundled"],
  ["fails without a report", undefined, 2, "npm audit failed"],
])("the audit %s", async (_, name, exitCode, message) => {
  const advisory = { id: 1, title: "A flaw", severity: "low", vulnerable_versions: "*", url: "" };
  const { url } = await serveOnLoopback((request, response) => {
    const isReport = request.method === "POST" && name !== undefined;
    response.writeHead(isReport ? 200 : 404).end(JSON.stringify(isReport ? { [name]: [advisory] } : {}));
  });
  const env = {
    PATH: process.env["PATH"] ?? "",
    HOME: cwd,
    npm_config_registry: url,
    npm_config_update_notifier: "false",
  };
  const result = await execa("node", ["scripts/audit.mjs"], {
    cwd,
    env,
    extendEnv: false,
    reject: false,
    all: true,
  });
  expect(result).toMatchObject({ exitCode, all: expect.stringContaining(message) });
});
