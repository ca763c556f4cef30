import { expect, it } from "vitest";
import { dateDay, HOME, openHistory, PHOTOS, VOLUME } from "../../../../test/fixtures/backup-history.ts";
import { known } from "../../../spec/known.ts";
import { chooseCopy, explainChoice, listUpTo } from "./choose-copy.ts";
import type { StoredCopy } from "./copies.ts";
import { markRestored } from "./mark-copies.ts";
import { readAs } from "./origin.ts";

const OWN = { ...HOME, lineage: "own", parent: { lineage: "parent", counter: 2 } };
const reader = readAs(OWN);
const from = (lineage: string, more = {}) => ({
  origin: { cluster: HOME.cluster, hypervisor: `proxmox:${lineage}`, lineage, ...more },
});
const EMPTY = { files: 0, bytes: 0 };

/** Oldest first. A copy's counter, from 1, is also the name of its backup. */
function createCopies(...described: readonly Partial<StoredCopy>[]): readonly StoredCopy[] {
  return described
    .map(({ origin = OWN, ...more }, index) => ({
      ...VOLUME,
      files: 100,
      bytes: 1e9,
      snapshot: `${index + 1}`,
      backup: `${index + 1}`,
      taken: dateDay(index).toISOString(),
      origin: { ...origin, counter: index + 1 },
      ...more,
    }))
    .toReversed();
}

it.each<[string, Partial<StoredCopy>[], number | undefined, RegExp?]>([
  ["the newest", [{}, {}], 2],
  ["none of another claim", [{ claim: "a/mail" }], undefined],
  ["one that covers the claim", [{}, { claim: "a/all", covers: [PHOTOS] }], 2],
  ["its own before a newer one of a restored copy", [{}, from("copy")], 1, /another origin.*proxmox:copy/],
  ["its own before its parent's", [{}, from("parent")], 1, /another origin/],
  [
    "the parent's up to the restored one",
    [from("parent"), from("parent"), from("parent")],
    2,
    /another origin/,
  ],
  ["the parent's before a sibling's", [from("parent"), from("sibling")], 1, /another origin/],
  ["a sibling's if there is no other", [from("sibling")], 1],
  ["none of an unrelated cluster", [from("other", { cluster: "other" })], undefined],
  ["none of a lab", [from("lab", { hypervisor: "lab:home" })], undefined],
  ["none that the owner has replaced", [{}, { decision: "replaced" }], 1, /restored another one/],
  ["none that the repository lacks", [{}, { isMissing: true }], 1, /lacks its snapshot/],
  [
    "a replaced one before a missing one",
    [{ decision: "replaced" }, { isMissing: true }],
    1,
    /lacks its snapshot/,
  ],
  ["the last with files during a loss", [{}, EMPTY, EMPTY], 1, /lost most.*last copy with files is used/],
  ["files that were written after a loss", [{}, { files: 2, bytes: 2 }], 2, /newer copy is used/],
  ["an empty one after the owner has released the loss", [{ decision: "released" }, EMPTY], 2],
  [
    "one that has failed its verification, with a warning",
    [{}, { hasFailed: true }],
    2,
    /failed the verification/,
  ],
])("chooses %s", (_, described, expected, warning = /^$/) => {
  const chosen = chooseCopy(createCopies(...described), reader, { claim: PHOTOS });
  expect(chosen?.copy.origin?.counter).toBe(expected);
  expect((chosen ? explainChoice(chosen) : []).map(({ message }) => message).join()).toMatch(warning);
});

it("a base backup serves an instance that was created after it", () => {
  const copies = createCopies({ claim: "a/db-1", source: { storageClass: "", method: "base-backup" } });
  expect(chooseCopy(copies, reader, { claim: "a/db-2" })).toBeUndefined();
  expect(chooseCopy(copies, reader, { claim: "a/db-2", database: "a/db" })?.copy).toBe(copies[0]);
});

it("a backup that the owner names supplies its own copy, even a replaced one", () => {
  const copies = createCopies({}, { decision: "replaced" }, {});
  const named = listUpTo(copies, { ...known(copies[1]), name: "2" });
  expect(chooseCopy(named, reader, { claim: PHOTOS })?.history).toMatchObject([
    { backup: "2" },
    { backup: "1" },
  ]);
});

it("the choice follows the order of writing and the owner's restores, whatever the clock and the endpoint were", async () => {
  const { backUp, readCopies, place } = openHistory({ writer: OWN });
  const choose = async () => chooseCopy(await readCopies(), reader, { claim: PHOTOS })?.copy.snapshot;
  const first = await backUp({ day: 400 });
  await backUp({ day: 2, writer: { ...OWN, hypervisor: "proxmox:192.0.2.1" } });
  expect(await choose()).toBe("1");
  await markRestored(place, reader, first.volumes?.held ?? []);
  expect(await choose()).toBe("0");
  await backUp({ day: -900 });
  expect(await choose()).toBe("2");
});
