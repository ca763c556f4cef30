import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { generateIdentity } from "age-encryption";
import { expect, it, onTestFinished } from "vitest";
import { castle } from "../../../test/fixtures/cli-context.ts";
import { backupFileName } from "../../formats/backup/file-name.ts";
import { formatOrigin } from "../../formats/backup/sidecars.ts";

const nameIn = (year: number) => backupFileName({ castle: "home", taken: new Date(Date.UTC(year, 0)) });

it.each([
  ["restore", "newest", "--config-only"],
  ["backup", "files", "photos"],
])(
  "without castle.yaml, %s %s takes the last backup that was written, whatever its date",
  async (...words) => {
    const cwd = await mkdtemp(join(tmpdir(), "castle-newest-"));
    onTestFinished(() => rm(cwd, { recursive: true }));
    for (const [index, year] of [2099, 2020].entries()) {
      const origin = {
        cluster: "id",
        hypervisor: "none",
        lineage: "own",
        counter: index + 1,
        hasVolumes: false,
      };
      const [file, content] = formatOrigin(nameIn(year), origin);
      await writeFile(join(cwd, file), content);
      await writeFile(join(cwd, nameIn(year)), "");
    }
    const env = { HOME: cwd, CASTLE_AGE_IDENTITY: await generateIdentity() };
    const { stdout } = await castle({ cwd, env }, ...words, "--from", cwd, "-o", "json");
    // The files are empty, so the error shows which one was opened.
    expect(JSON.parse(stdout).message).toContain(nameIn(2020));
  },
);
