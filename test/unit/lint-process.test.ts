import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";

const root = join(import.meta.dirname, "../..");
const copy = realpathSync(mkdtempSync(join(tmpdir(), "castle-lint-")));
const READ = "export const a = process.env.A;";
const IMPORT = 'import { env } from "node:process"; export const a = env;';

const REJECTED = [
  ...[
    READ,
    IMPORT,
    'export const a = process["env"];',
    "export const { env } = process;",
    "const own = process; export const a = own.env;",
    "export const a = globalThis.process.env;",
    'export const a = global["process"].env;',
    "export const { process: own } = globalThis;",
    'import { env as own } from "process"; export const a = own;',
    'import { argv } from "node:process"; export const a = argv;',
    'import own from "node:process"; export const a = own.env;',
    'import * as own from "node:process"; export const a = own.env;',
    'export const { env } = await import("node:process");',
    'export { env as own } from "node:process";',
    'export * from "node:process";',
  ].map((text, index) => [`src/support/deep/rejected-${index}.ts`, text] as const),
  ["src/support/versions.ts", READ],
  ["src/clients/talos/image-factory.ts", 'export { stdout } from "node:process";'],
] as const;

const ALLOWED = [
  ["src/cli/commands/one.ts", READ],
  ["src/features/backup/agent/one.ts", READ],
  ["src/support/one.test.ts", READ],
  ["src/support/run.ts", IMPORT],
  ["src/support/pid.ts", 'export { pid } from "node:process";'],
  ["src/support/holder.ts", "export const a = (process: { env: string }) => process.env;"],
] as const;

let reported: string[] = [];

// The real linter and configuration run, because a pattern that matches no file would pass a test of the rule alone.
beforeAll(() => {
  for (const file of [
    ".oxlintrc.json",
    "package.json",
    "scripts/lint-imports.js",
    "docs/contributing/architecture.md",
    "docs/contributing/extending.md",
  ])
    cpSync(join(root, file), join(copy, file));
  for (const [file, text] of [...REJECTED, ...ALLOWED]) {
    mkdirSync(dirname(join(copy, file)), { recursive: true });
    writeFileSync(join(copy, file), text);
  }
  const oxlint = join(root, "node_modules/oxlint/bin/oxlint");
  const { stdout } = spawnSync(process.execPath, [oxlint, "--format=json", "src"], {
    cwd: copy,
    encoding: "utf8",
  });
  const diagnostics: { code: string; filename: string }[] = JSON.parse(stdout).diagnostics;
  reported = diagnostics.filter(({ code }) => code === "castle(no-process)").map(({ filename }) => filename);
}, 60_000);
afterAll(() => rmSync(copy, { recursive: true }));

it.each(REJECTED)("the linter rejects in %s: %s", (file) => expect(reported).toContain(file));
it.each(ALLOWED)("the linter allows in %s: %s", (file) => expect(reported).not.toContain(file));

it("every file that docs/contributing/extending.md exempts reads the environment", () => {
  const page = readFileSync(join(root, "docs/contributing/extending.md"), "utf8");
  const table = page.split("| Reads the environment itself |")[1]?.split("\n\n")[0] ?? "";
  const files = Array.from(table.matchAll(/`(src\/[^`]+\.ts)`/g), ([, file = ""]) => file);
  expect(files).not.toEqual([]);
  const imports = /\benv\b.* from "node:process"/;
  expect(files.filter((file) => !imports.test(readFileSync(join(root, file), "utf8")))).toEqual([]);
});
