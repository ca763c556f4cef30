import { existsSync } from "node:fs";
import { mkdtemp, readdir, rm, symlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { execa } from "execa";
import { expect, onTestFinished, test } from "vitest";
import { installCondaPackage } from "../fixtures/conda.ts";
import { listTests, ROOT } from "../suite.ts";

const PATH = (process.env["PATH"] ?? "").split(delimiter);
const VITEST = "node_modules/vitest/vitest.mjs";
/** Vitest's summary if no test failed or was skipped. */
const ALL_PASSED = /Tests +(\d+) passed \(\1\)/;

function withPath(folders: readonly string[]) {
  return execa({ cwd: ROOT, env: { PATH: folders.join(delimiter), NO_COLOR: "1" } });
}

/** Returns a folder with the programs of `folder` that `isWanted` accepts. */
async function linkPrograms(folder: string, isWanted: (name: string) => boolean): Promise<string> {
  const links = await mkdtemp(join(tmpdir(), "castle-path-"));
  onTestFinished(() => rm(links, { recursive: true }));
  for (const name of (await readdir(folder)).filter(isWanted))
    await symlink(join(folder, name), join(links, name));
  return links;
}

test("actionlint accepts the workflows", async () => {
  const { stderr } = await withPath([await installCondaPackage("actionlint"), ...PATH])`actionlint -verbose`;
  expect(stderr).toContain("Found 0 errors in 3 files");
});

test("the unit tests pass on Node 24", async () => {
  const node = await linkPrograms(await installCondaPackage("nodejs"), (name) =>
    /^(node|npm|npx)$/.test(name),
  );
  const run = withPath([node, ...PATH]);
  expect((await run`node --version`).stdout).toMatch(/^v24\./);
  expect((await run`node ${VITEST} run --project unit`).stdout).toMatch(ALL_PASSED);
});

test("the infra suite passes with OpenTofu and without Terraform", async () => {
  const others = await Promise.all(
    PATH.map(async (folder) =>
      existsSync(join(folder, "terraform"))
        ? await linkPrograms(folder, (name) => name !== "terraform")
        : folder,
    ),
  );
  const run = withPath([await installCondaPackage("opentofu"), ...others]);
  await expect(run`terraform version`).rejects.toMatchObject({ code: "ENOENT" });
  const files = listTests({
    name: "infra",
    tests: ["test/contract/{infra*,roll,hypervisor,hypervisor-clone}"],
  });
  expect((await run`node ${VITEST} run --project contract ${files}`).stdout).toMatch(ALL_PASSED);
});
