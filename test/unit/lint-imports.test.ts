import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";

const root = join(import.meta.dirname, "../..");
const { checkImport } = await import(join(root, "scripts/lint-imports.js"));

it.each([
  ["platform/component.ts", "parts/part.ts", "above it"],
  ["lifecycle/up/up.ts", "lifecycle/backup/restore.ts", "above it"],
  ["lifecycle/home.ts", "lifecycle/infrastructure/lab.ts", "above it"],
  ["lifecycle/up/up.ts", "machines/proxmox/terraform.ts", "use MachineProvider"],
  ["machines/plan.ts", "machines/proxmox/terraform.ts", "use MachineProvider"],
  ["cli/app.ts", "new/file.ts", "Add src/new"],
])("the linter rejects that %s imports %s", (file, target, message) => {
  expect(checkImport(`src/${file}`, `src/${target}`)).toContain(message);
});

it.each([
  ["lifecycle/up/up.ts", "backup/archive.ts"],
  ["machines/providers.ts", "machines/proxmox/provider.ts"],
  ["spec/resolve.ts", "versions.ts"],
])("the linter allows %s to import %s", (file, target) => {
  expect(checkImport(`src/${file}`, `src/${target}`)).toBeUndefined();
});

it("docs/architecture.md names only files and folders that exist", () => {
  const page = readFileSync(join(root, "docs/architecture.md"), "utf8");
  const paths = readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" });
  const named = [...page.matchAll(/`src\/([\w./-]*\w)\/?`/g)].map(([, path = ""]) => path);
  const rows = [...page.matchAll(/^\| `([a-z]+)` \|/gm)].map(([, name = ""]) => name);
  expect(named.filter((path) => !paths.includes(path))).toEqual([]);
  expect(rows.filter((name) => !paths.includes(name) && !paths.includes(`lifecycle/${name}`))).toEqual([]);
});
