import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { backupFileName, parseBackupName } from "../../../formats/backup/file-name.ts";
import { findExpired, planRetention } from "./retention.ts";
import { type StoredBackup, writeFailure } from "./stored-backups.ts";
import { sortNewestFirst } from "../../../formats/backup/order.ts";
import { HOME, openHistory, type Night, PHOTOS, VOLUME } from "../../../../test/fixtures/backup-history.ts";
import { addLineage } from "../../../formats/backup/origin.ts";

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

  it("never deletes the newest or the newest verified backup, and is idempotent", () => {
    const backups = fc.uniqueArray(fc.tuple(fc.nat(400), fc.boolean()), {
      selector: ([days]) => days,
      minLength: 1,
    });
    const rules = fc.record(
      {
        count: fc.integer({ min: 1, max: 9 }),
        days: fc.integer({ min: 1, max: 300 }),
        daily: fc.nat(9),
        weekly: fc.nat(9),
        monthly: fc.nat(9),
      },
      { requiredKeys: [] },
    );
    fc.assert(
      fc.property(backups, rules, (described, retention) => {
        const all = sortNewestFirst(described.map(([days, proved]) => backup(days, proved)));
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

describe("a claim's last snapshot", () => {
  it.each<[string, Night]>([
    ["its node is off", { missing: [{ node: "w", reason: "" }] }],
    ["it cannot be read", { missing: [{ node: "w", reason: "", claim: PHOTOS }], disks: ["1"] }],
    [
      "it is excluded",
      { foreign: [{ claim: PHOTOS, storageClass: "castle", excluded: true }], disks: ["1"] },
    ],
    ["it was deleted", { disks: ["1"] }],
  ])("stays for years if %s", async (_, night) => {
    const { backUp, listBackups, listSnapshots } = openHistory({ retention: { count: 1, monthly: 0 } });
    for (const day of [0, 1]) await backUp({ day });
    for (const day of [2, 400, 800]) await backUp({ ...night, held: [], day });
    expect([await listBackups(), await listSnapshots()]).toEqual([[4], [1]]);
  });
});

describe("a claim's monthly snapshots", () => {
  // The 10th and the 20th of each month, from January 2026 to March 2027.
  const days = Array.from({ length: 30 }, (_, night) => {
    return (Date.UTC(2026, Math.floor(night / 2), 10 + (night % 2) * 10) - Date.UTC(2026, 0)) / DAY_MS;
  });

  it.each([
    ["stay for a year by default", {}, [29], [5, 7, 9, 11, 13, 15, 17, 19, 21, 23, 25, 27, 29]],
    ["stay with their backups if the owner sets the count", { monthly: 3 }, [29, 27, 25], [25, 27, 29]],
    ["expire if that is 0", { monthly: 0 }, [29], [29]],
  ])("%s", async (_, more, backups, snapshots) => {
    const { backUp, listBackups, listSnapshots } = openHistory({ retention: { count: 1, ...more } });
    for (const day of days) await backUp({ day });
    expect([await listBackups(), await listSnapshots()]).toEqual([backups, snapshots]);
  });

  it("outlast one backup whose clock is years ahead", async () => {
    const { backUp, listSnapshots } = openHistory({ retention: { count: 1 } });
    for (const day of [10, 40, 70, 4_000, 72]) await backUp({ day });
    expect(await listSnapshots()).toEqual(expect.arrayContaining([0, 1, 4]));
  });
});

it("a backup that has failed its verification takes no place among the kept ones", async () => {
  const { backUp, listBackups, listSnapshots, place } = openHistory({ retention: { count: 2 } });
  await backUp({ day: 29 });
  const { name } = await backUp({ day: 30 });
  await writeFailure(place.storage, name, { failedAt: now.toISOString(), claims: [PHOTOS] });
  await backUp({ day: 31 });
  expect(await listBackups()).toEqual([2, 1, 0]);
  await backUp({ day: 32 });
  // January's snapshot is the intact one.
  expect([await listBackups(), await listSnapshots()]).toEqual([
    [3, 2],
    [0, 2, 3],
  ]);
});

it("does not trust the annotation that an earlier release has copied into a backup", () => {
  const origin = addLineage({ ...HOME, hasVolumes: true });
  const source = { storageClass: "local-path", method: "files" } as const;
  const backups = ["new", "old"].map((disk, days) => {
    const held = [{ ...VOLUME, source, disk, snapshot: disk }];
    return {
      ...backup(days),
      origin,
      volumes: { held, missing: [], foreign: [], disks: [], restored: ["old"] },
    };
  });
  const retention = { count: 1, monthly: 0 };
  expect(planRetention(backups, { lineage: origin.lineage, retention, now })).toMatchObject({
    removed: ["1"],
    expired: [],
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
