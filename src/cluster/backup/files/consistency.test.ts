import { expect, it } from "vitest";
import {
  type ConsistencyRecord,
  describeConsistency,
  describeInconsistentDatabase,
  describeRestoredConsistency,
  listConsistencyNotes,
} from "./consistency.ts";

const claim = "family/wiki";
const changed = { pointInTime: false, reason: "copying what had changed took longer than 5 s" };
const database = { ...changed, databases: ["SQLite"] };

it.each<Partial<ConsistencyRecord>>([
  { consistency: { pointInTime: true, pausedMs: 120 } },
  { stopped: true },
  { source: { storageClass: "nfs", method: "base-backup" } },
])("says nothing about a snapshot of one moment: %j", (record) => {
  const held = { claim, hook: true, ...record };
  expect(describeConsistency(held)).toBeUndefined();
  expect(describeInconsistentDatabase(held)).toBeUndefined();
  expect(listConsistencyNotes([held])).toEqual([]);
});

it.each<[Partial<ConsistencyRecord>, string]>([
  [{}, "not known to be a point-in-time copy"],
  [{ consistency: changed }, `not a point-in-time copy, because ${changed.reason}`],
  [{ consistency: { pointInTime: false, databases: [] }, stopped: true }, "not a point-in-time copy"],
])("has a remark, but no finding and no word of a dump, for %j", (record, remark) => {
  expect(describeRestoredConsistency({ claim, ...record })).toBe(remark);
  expect(describeInconsistentDatabase({ claim, ...record })).toBeUndefined();
});

it("names the annotation for a database, unless its pods were stopped already", () => {
  expect(describeInconsistentDatabase({ claim, consistency: database })?.message).toBe(
    `The backup of family/wiki may be corrupt: it is not a point-in-time copy of its SQLite database, because ${changed.reason}. Add the annotation castle.dev/backup-stop: "true" to the pod's template`,
  );
  const stopped = JSON.stringify(
    describeInconsistentDatabase({ claim, consistency: database, stopped: true }),
  );
  expect(stopped).toContain("stopped already");
  expect(stopped).not.toContain("backup-stop");
});

it("advises the dump only for a claim that had a backup command", () => {
  expect(
    listConsistencyNotes([{ claim: "a/one" }, { claim: "a/db", hook: true }, { claim: "a/two" }]),
  ).toEqual([
    "The backup of a/one, a/two is not known to be a point-in-time copy.",
    "The backup of a/db is not known to be a point-in-time copy. Its files may be inconsistent: if its backup command wrote a dump, load that after the restore.",
  ]);
});
