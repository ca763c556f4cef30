import { expect, it } from "vitest";
import { createMemoryStorage, dateDay, HOME, openHistory } from "../../../../test/fixtures/backup-history.ts";
import { backupFileName, originFileName } from "../../../formats/backup/file-name.ts";
import { addLineage } from "../../../formats/backup/origin.ts";
import { formatOrigin } from "../../../formats/backup/sidecars.ts";
import { findStaleLocation } from "./stale-location.ts";

const OWN = addLineage(HOME);
const nameDay = (day: number) => backupFileName({ castle: "fort", taken: dateDay(day) });
const last = { name: nameDay(5), counter: 3, place: "memory" };
const lineage = { id: OWN.lineage, hypervisor: OWN.hypervisor, last };
const origin = (day: number, more: object) =>
  formatOrigin(nameDay(day), { ...OWN, hasVolumes: false, ...more });

it.each<[string, (readonly [string, Buffer])[], boolean]>([
  ["is empty, like a share that is not mounted", [], true],
  ["has the last backup", [[last.name, Buffer.of()]], false],
  ["has its origin, as after a rename", [[originFileName(last.name), Buffer.of()]], false],
  ["has only an earlier one, whose clock was ahead", [origin(400, { counter: 2 })], true],
  ["has another with the same counter, from a second checkout", [origin(6, { counter: 3 })], true],
  ["has a later one, whose clock was behind", [origin(1, { counter: 4 })], false],
  ["has a later one of another lineage", [origin(6, { counter: 4, lineage: "copy" })], true],
  ["has a later one from the schedule of an earlier release", [origin(6, {})], false],
  ["has an earlier one from that schedule", [origin(4, {})], true],
])("whether a location is stale that %s", async (_, files, isStale) => {
  const place = { storage: createMemoryStorage(new Map(files)), castle: "fort" };
  expect((await findStaleLocation(place, lineage))?.code).toBe(isStale ? "backup/stale-location" : undefined);
});

it("no location is stale before the cluster's first backup", async () => {
  const { place } = openHistory();
  for (const known of [undefined, { ...lineage, last: undefined }])
    expect(await findStaleLocation(place, known)).toBeUndefined();
});

it("the error names the backup, where it was written, and the confirmation", async () => {
  const elsewhere = { ...lineage, last: { ...last, place: "s3://former" } };
  expect(await findStaleLocation(openHistory().place, elsewhere)).toMatchObject({
    message: expect.stringContaining(`${last.name}, which was written to s3://former`),
    hint: expect.stringContaining("castle backup --new-location"),
  });
});
