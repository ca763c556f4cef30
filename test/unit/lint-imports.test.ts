import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";

const root = join(import.meta.dirname, "../..");
const { checkImport, ORDER } = await import(join(root, "scripts/lint-imports.js"));

it.each([
  ["manifests/platform/component.ts", "parts/part.ts", "comes before it"],
  ["features/up/run-up.ts", "features/restore/run-restore.ts", "comes before it"],
  ["cluster/change/guards.ts", "cluster/examination/health.ts", "comes before it"],
  ["cluster/infrastructure/home.ts", "cluster/hypervisor/lab.ts", "comes before it"],
  ["cluster/backup/files/archive.ts", "cluster/backup/take/take-backup.ts", "comes before it"],
  ["cluster/secrets/secret-store.ts", "cluster/backup/find-backups.ts", "comes before it"],
  ["features/up/run-up.ts", "clients/machines/proxmox/terraform.ts", "use MachineProvider"],
  ["clients/machines/plan.ts", "clients/machines/proxmox/terraform.ts", "use MachineProvider"],
  ["cli/commands/down.run.ts", "cluster/change/run-change.ts", "in its feature"],
  ["cli/commands/plan.run.ts", "cluster/change/change-castle.ts", "in its feature"],
  ["cli/app.ts", "new/file.ts", "src/new/file.ts is in no folder"],
  ["features/new/file.ts", "spec/castle.ts", "src/features/new/file.ts is in no folder"],
  ["cli/app.ts", "features/file.ts", "src/features/file.ts is in no folder"],
])("the linter rejects that %s imports %s", (file, target, message) => {
  expect(checkImport(`src/${file}`, `src/${target}`)).toContain(message);
});

it.each([
  ["features/restore/run-restore.ts", "features/up/run-up.ts"],
  ["features/reset/run-down.ts", "cluster/change/run-change.ts"],
  ["features/up/run-up.ts", "cluster/backup/files/archive.ts"],
  ["clients/machines/providers.ts", "clients/machines/proxmox/provider.ts"],
  ["cluster/secrets/secret-history.ts", "cluster/backup/location/folder.ts"],
  ["spec/resolve.ts", "support/versions.ts"],
])("the linter allows %s to import %s", (file, target) => {
  expect(checkImport(`src/${file}`, `src/${target}`)).toBeUndefined();
});

it("docs/contributing/architecture.md names only files and folders that exist", () => {
  const page = readFileSync(join(root, "docs/contributing/architecture.md"), "utf8");
  const paths = readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" });
  const named = [...page.matchAll(/`src\/([\w./-]*\w)\/?`/g)].map(([, path = ""]) => path);
  const folders = ORDER.map((folder: string) => folder.slice("src/".length, -1));
  const section = page.split("## The path of a backup")[1]?.split("\n## ")[0] ?? "";
  const inBackup = [...section.matchAll(/`(?!src\/)([\w/-]+?)(\.ts|\/)`/g)].map(
    ([, path, end]) => `cluster/backup/${path}${end === "/" ? "" : end}`,
  );
  expect(inBackup).toContain("cluster/backup/restore/restore-sequence.ts");
  expect(folders).toContain("features/up");
  expect([...named, ...inBackup, ...folders].filter((path) => !paths.includes(path))).toEqual([]);
});
