import { readFile } from "node:fs/promises";
import { beforeEach, expect, it } from "vitest";
import { createComputer, createRoot, NAS } from "../../../test/fixtures/checkouts.ts";
import { backupFileName } from "../../formats/backup/file-name.ts";
import { addLineage } from "../../formats/backup/origin.ts";
import { formatSidecars } from "../../formats/backup/sidecars.ts";
import { writeProof } from "./files/stored-backups.ts";
import { findBackup, listWithinTimeout, summarizeBackups } from "./find-backups.ts";
import { openBackupStorage } from "./open-storage.ts";

beforeEach(createRoot);

const OWN = { cluster: "own", hypervisor: "lab:fort" };
const COPY = { ...OWN, hypervisor: "lab:drill" };
const NAMESAKE = { ...OWN, cluster: "namesake" };
const VOLUMES = { held: [], missing: [], foreign: [], disks: [] };

/** @param origins of the backups, oldest first */
async function open(origins: readonly (typeof OWN | undefined)[]) {
  const computer = await createComputer("one", NAS);
  const crt = await readFile(
    new URL("../../../test/fixtures/talos/fortress-ca.crt", import.meta.url),
    "base64",
  );
  await computer.put({ "talos-secrets": JSON.stringify({ cluster: { id: "own" }, certs: { os: { crt } } }) });
  const warnings: string[] = [];
  const loaded = await computer.load();
  const context: typeof loaded = {
    ...loaded,
    report: (event) => void (event.type === "warning" && warnings.push(event.message)),
  };
  const storage = openBackupStorage(context);
  const names = origins.map((_, day) => backupFileName({ castle: "fort", taken: new Date(2020, 0, day) }));
  for (const [index, name] of names.entries()) {
    const origin = origins[index];
    await storage.write(name, Buffer.of());
    for (const file of origin === undefined ? [] : formatSidecars(name, addLineage(origin), VOLUMES))
      await storage.write(...file);
  }
  return { context, storage, names, warnings };
}

it.each([
  ["its own, without a warning", [COPY, OWN], [1, 0], undefined],
  ["its own before a restored copy's", [OWN, COPY, COPY], [0, 2, 1], "lab:drill"],
  ["its own before a namesake's on the same hosts", [OWN, NAMESAKE], [0, 1], "namesake"],
  ["those from before a move", [COPY, NAMESAKE], [0, 1], "lab:drill"],
  ["those from before new secrets", [NAMESAKE, { ...NAMESAKE, hypervisor: "lab:drill" }], [0, 1], "namesake"],
  ["by date if an origin is not recorded", [undefined, COPY], [1, 0], "lab:drill"],
  ["a backup without an origin", [OWN, undefined], [1, 0], undefined],
])("a cluster selects %s", async (_, origins, order, warning) => {
  const { context, names, warnings } = await open(origins);
  const expected = order.map((index) => names[index]);
  expect((await findBackup(context, "newest", undefined)).name).toBe(expected[0]);
  expect(warnings.join()).toMatch(warning ?? /^$/);
  expect(await listWithinTimeout(context)).toMatchObject({ backups: expected.map((name) => ({ name })) });
});

it("a restored copy's backups neither hide the own volumes nor count as verified", async () => {
  const { context, storage, names } = await open([OWN, COPY]);
  await writeProof(storage, names[1] ?? "", { sha256: "", at: new Date().toISOString(), objects: 1 });
  const listing = await listWithinTimeout(context, 1);
  expect(listing).toMatchObject({ backups: [{ volumes: VOLUMES }, {}] });
  expect(summarizeBackups(listing, [])).toMatchObject({ proved: false });
});
