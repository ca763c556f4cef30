import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { mergeCopies } from "./copies.ts";
import { backupFileName, parseBackupName } from "../../../formats/backup/file-name.ts";
import { findExpired, isLastCopy } from "./retention.ts";
import type { StoredBackup } from "./stored-backups.ts";

const DAY_MS = 86_400_000;
const now = new Date("2026-06-01T00:00:00Z");
const proof = { sha256: "", at: now.toISOString(), objects: 1 };

function backup(days: number, proved = false): StoredBackup {
  const taken = new Date(now.getTime() - days * DAY_MS);
  return { name: String(days), taken, bytes: 1, proof: proved ? proof : undefined };
}
const gone = (backups: readonly StoredBackup[], retention: Parameters<typeof findExpired>[1]) =>
  findExpired(backups, retention, now).map(({ name }) => name);

const newest = (some: readonly StoredBackup[]) => Math.max(...some.map(({ taken }) => taken.getTime()));
const isProved = (one: StoredBackup) => one.proof !== undefined;

function findLastCopies(older: StoredBackup, backups: readonly StoredBackup[]) {
  return mergeCopies([older]).flatMap((copy) => (isLastCopy(copy, backups) ? copy.claim : []));
}

describe("retention", () => {
  it("deletes the backups that neither rule keeps", () => {
    const backups = [0, 1, 2, 10, 20, 30].map((days) => backup(days));
    expect(gone(backups, {})).toEqual([]);
    expect(gone(backups, { count: 2 })).toEqual(["2", "10", "20", "30"]);
    expect(gone(backups, { days: 10 })).toEqual(["20", "30"]);
    expect(gone(backups, { count: 5, days: 1 })).toEqual(["30"]);
  });

  it("keeps the newest verified backup, regardless of its age", () => {
    const backups = [backup(0), backup(5), backup(90, true), backup(91, true)];
    expect(gone(backups, { count: 1 })).toEqual(["5", "91"]);
  });

  it("does not let a verification of the data displace one in a cluster", () => {
    const proof = { sha256: "", at: "", objects: 1, level: "data" } as const;
    const backups = [backup(0), { ...backup(5), proof }, { ...backup(6), proof }, backup(90, true)];
    expect(gone(backups, { count: 1 })).toEqual(["6"]);
  });

  it.each([
    [{}, ["shop/db"]],
    [{ claim: "shop/db" }, ["shop/db"]],
    [{ claim: "shop/files" }, []],
  ])("finds the last copy of a volume that left its disk, if another node lacks %o", (gap, claims) => {
    const empty = { held: [], missing: [], foreign: [], disks: ["a"] };
    const held = [{ claim: "shop/db", node: "a", disk: "a", snapshot: "", bytes: 1, files: 1, hook: false }];
    const newer = { ...backup(0), volumes: { ...empty, missing: [{ node: "b", reason: "", ...gap }] } };
    expect(findLastCopies({ ...backup(1), volumes: { ...empty, held } }, [newer])).toEqual(claims);
  });

  it("does not take a claim that a newer backup has excluded for deleted", () => {
    const empty = { held: [], missing: [], foreign: [], disks: ["a"] };
    const held = [{ claim: "shop/db", node: "a", disk: "a", snapshot: "", bytes: 1, files: 1, hook: false }];
    const foreign = [{ claim: "shop/db", storageClass: "castle", excluded: true }];
    const newer = { ...backup(0), volumes: { ...empty, foreign } };
    expect(findLastCopies({ ...backup(1), volumes: { ...empty, held } }, [newer])).toEqual(["shop/db"]);
  });

  it.each([
    [{ restoredFrom: "1" }, []],
    [{ restoredFrom: "1", bytes: 0 }, ["shop/db"]],
    [{}, ["shop/db"]],
  ])("replaces a copy by one from a new disk only if that has its data: %o", (more, claims) => {
    const source = { storageClass: "", method: "files" } as const;
    const copy = {
      claim: "shop/db",
      node: "a",
      disk: "a",
      snapshot: "1",
      bytes: 9,
      files: 1,
      hook: false,
      source,
    };
    const lists = { missing: [], foreign: [], disks: [], restored: ["1"] };
    const newer = {
      ...backup(0),
      volumes: { ...lists, held: [{ ...copy, disk: "b", snapshot: "2", ...more }] },
    };
    expect(findLastCopies({ ...backup(1), volumes: { ...lists, held: [copy] } }, [newer])).toEqual(claims);
  });

  it("never deletes the newest or the newest verified backup, and is idempotent", () => {
    const backups = fc.uniqueArray(fc.tuple(fc.nat(400), fc.boolean()), {
      selector: ([days]) => days,
      minLength: 1,
    });
    const rules = fc.record(
      { count: fc.integer({ min: 1, max: 9 }), days: fc.integer({ min: 1, max: 300 }) },
      { requiredKeys: [] },
    );
    fc.assert(
      fc.property(backups, rules, (described, retention) => {
        const all = described.map(([days, proved]) => backup(days, proved));
        const removed = new Set(findExpired(all, retention, now));
        const kept = all.filter((one) => !removed.has(one));
        expect(newest(kept)).toBe(newest(all));
        // Without a proved one both are -Infinity.
        expect(newest(kept.filter(isProved))).toBe(newest(all.filter(isProved)));
        expect(findExpired(kept, retention, now)).toEqual([]);
      }),
    );
  });
});

describe("a backup's name", () => {
  it("contains the cluster name and the time, and other files do not parse as backups", () => {
    const listed = { castle: "my-fort-2", taken: new Date("2026-11-23T10:15:00.123Z") };
    const file = backupFileName(listed);
    expect(file).toBe("my-fort-2-20261123T101500.123Z.castle-backup.age");
    expect(parseBackupName(file)).toEqual(listed);
    for (const other of [`${file}.proof.json`, "fortress.secrets.age", "castle-backup.age"]) {
      expect(parseBackupName(other)).toBeUndefined();
    }
  });
});
