import { writeFileSync } from "node:fs";
import { mkdir, readdir, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import { beforeEach, expect, it } from "vitest";
import { createComputer, createRoot, FIRST, key, locate, NAS } from "../../../test/fixtures/checkouts.ts";
import { fetchSecrets } from "../../cluster/secrets/current-secrets.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { deriveRecipient } from "./age.ts";
import { readVersions } from "./encrypted-file.ts";
import { nameVersion } from "../../formats/secrets/history-name.ts";
import { shortenLineage } from "./lineage.ts";
import { mergeVersions } from "./merge.ts";
import { changeVersion, EMPTY, encryptVersion } from "./version.ts";
import { identifyVersion, type Version } from "../../formats/secrets/store-file.ts";

beforeEach(createRoot);

const ROOT = changeVersion(EMPTY, new Map(Object.entries(FIRST)), new Date(0));

/** The base, and a version for each change. */
function changeOften(base: Version, name: string, count: number, start = ""): Version[] {
  const versions = [base];
  for (let index = 1; index <= count; index += 1)
    versions.push(changeVersion(versions.at(-1) ?? base, new Map([[name, `${start}${index}`]]), new Date(0)));
  return versions;
}

const CHAIN = changeOften(ROOT, "value-A", 250);
const at = (index: number) => CHAIN.at(index) ?? EMPTY;
const asSaved = (version: Version) => ({ ...shortenLineage(version), id: identifyVersion(version) });

async function save(path: string, version: Version): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, await encryptVersion(version, await deriveRecipient(key)));
}

it("a history file does not grow with the number of changes", async () => {
  const sizes = [];
  for (const index of [120, 250]) {
    const computer = await createComputer(String(index));
    await save(computer.file, at(index));
    await computer.put({ "value-B": "b" });
    const folder = join(computer.home, ".local/state/castle/secrets/fort");
    sizes.push((await stat(join(folder, (await readdir(folder)).toSorted().at(-1) ?? ""))).size);
  }
  expect(sizes[1]).toBe(sizes[0]);
});

it("a merge of shortened versions equals that of whole ones", () => {
  fc.assert(
    fc.property(fc.nat(250), fc.nat(120), fc.constantFrom("value-A", "value-B"), (fork, count, name) => {
      const stored = changeOften(at(fork), name, count, "own ").at(-1) ?? EMPTY;
      const summarize = (saved: readonly Version[]) => {
        const { version, conflicts } = mergeVersions([stored, ...saved]);
        const lineages = Object.values(version.entries).map(({ lineage }) => lineage.toSorted());
        return [identifyVersion(version), lineages, conflicts.map((one) => one.name)];
      };
      const newer = CHAIN.slice(fork + 1).filter((_, index, all) => (all.length - 1 - index) % 51 === 0);
      expect(summarize(newer.map(asSaved))).toEqual(summarize(newer));
    }),
    { numRuns: 20 },
  );
});

it("a checkout that is 250 changes behind gets the newest version with its whole lineage", async () => {
  const computer = await createComputer("one", NAS);
  await save(computer.file, ROOT);
  // Only these are read: reading another one would cause a warning.
  for (const [index, version] of CHAIN.entries()) {
    const path = locate(`nas/fort.keys/secrets/${nameVersion(version, "lab:fort")}`);
    if (index === 0 || index % 51 === 46) await save(path, shortenLineage(version));
    else writeFileSync(path, "");
  }
  const events: unknown[] = [];
  await fetchSecrets({ ...(await computer.load()), report: (one) => events.push(one) });
  expect(events).toMatchObject([{ message: expect.stringContaining("was outdated") }]);
  expect(await openSecretStore(await computer.load()).sync()).toEqual(["value-A"]);
  expect((await readVersions(computer.file, key)).map(identifyVersion)).toEqual([identifyVersion(at(-1))]);
});

it("a history with only the newest version restores a lost file, and never brings an old value back", async () => {
  const computer = await createComputer("one");
  await save(computer.file, at(-1));
  await computer.run("sync");
  await rm(computer.file);
  await computer.run("recover");
  await computer.put({ "value-B": "b" });
  expect(await computer.read()).toEqual({ ...FIRST, "value-A": "250", "value-B": "b" });
  await save(computer.file, at(200));
  expect(await computer.read()).toEqual({ ...FIRST, "value-A": "250", "value-B": "b" });
  await save(computer.file, ROOT);
  expect(await computer.run("sync")).toMatchObject({ code: "secrets/conflict" });
});
