import { describe, expect, it } from "vitest";
import { known } from "../../../spec/known.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { listLosses, mergeCopies, type StoredCopy } from "./copies.ts";
import { selectFuller } from "./data-loss.ts";
import { planRetention } from "./retention.ts";
import type { StoredBackup } from "./stored-backups.ts";

const writer = { cluster: "id", hypervisor: "proxmox:pve" };
const MIB = 1024 ** 2;
const source = { storageClass: "local-path", method: "files" } as const;

type Night = number | Partial<HeldVolume> | "deleted";

/**
 * Takes a backup each night with `keep: 1`. A number is that many files of 1 MiB.
 * @returns the nights of the snapshots that are kept besides the last backup, and of the one that its warning names
 */
function backUp(nights: readonly Night[], common: Partial<HeldVolume> = {}, restored: string[] = []) {
  let backups: readonly StoredBackup[] = [];
  let records: readonly StoredCopy[] = [];
  for (const [index, night] of nights.entries()) {
    const [name, taken] = [String(index), new Date(index * 86_400_000)];
    const about = { claim: "a/photos", node: "w", disk: "1", snapshot: name, hook: false };
    const size = typeof night === "number" ? { files: night, bytes: night * MIB } : night;
    const held = size === "deleted" ? [] : [{ ...about, files: 1, bytes: 1, ...common, ...size }];
    const disks = common.source === undefined ? ["1"] : held.map(({ disk }) => disk);
    const volumes = { held, missing: [], foreign: [], disks, restored };
    const origin = { ...writer, hasVolumes: true };
    backups = [{ name, taken, bytes: 1, proof: undefined, volumes, origin }, ...backups];
    const plan = planRetention(
      backups,
      { writer, retention: { count: 1 }, now: taken },
      mergeCopies(backups, records),
    );
    backups = backups.filter((backup) => !plan.removed.includes(backup.name));
    records = plan.records;
  }
  const [loss] = listLosses(mergeCopies(backups, records), backups[0]?.name);
  const named = /--from (\d+)/.exec(loss?.hint ?? "")?.[1];
  return {
    backups: backups.length,
    kept: records.map(({ backup }) => Number(backup)).toReversed(),
    named: named && Number(named),
  };
}

const repeat = (night: Night, length: number) => Array.from({ length }, () => night);

describe.each([{}, { source }])("a claim with %j", (common) => {
  it.each<[string, Night[], number[], number | undefined]>([
    ["grows", [10, 20, 30], [], undefined],
    ["varies a little", [100, 95, 100, 92], [], undefined],
    ["is emptied", [90, 100, ...repeat(0, 200)], [1], 1],
    ["is refilled with a few default files", [100, 0, 3, 4, 5], [0], 0],
    ["gets new files, which are not its data", [100, 0, 30, 60, 80], [0], 0],
    ["is emptied twice", [100, 0, 20, 0], [0, 2], 0],
    ["gets its data back", [100, 0, 0, 100], [], undefined],
    ["loses its files gradually", [100, 85, 72, 61, 52, 44], [0], 0],
    ["is tidied up", [100, 70, 70], [0], undefined],
    ["was tidied up long ago", [100, ...repeat(70, 91)], [], undefined],
    ["is tidied up and later emptied", [100, 70, 70, 0], [0, 2], 2],
    ["loses its files but not its bytes", [100, { files: 2, bytes: 100 * MIB }], [0], 0],
    ["loses its bytes but not its files", [100, { files: 100, bytes: 0 }], [0], 0],
    ["loses SQLite's two extra files", [3, { files: 1, bytes: 3 * MIB }], [], undefined],
    ["is tiny and shrinks", [{ bytes: 900 }, { bytes: 10 }], [0], undefined],
    ["is tiny and is emptied", [{ bytes: 900 }, 0], [0], 0],
  ])("that %s", (_, nights, kept, named) => {
    expect(backUp(nights, common)).toEqual({ backups: 1, kept, named });
  });

  it("that is emptied and then deleted keeps its full snapshot", () => {
    expect(backUp([100, 0, "deleted", "deleted", "deleted"], common).kept).toContain(0);
  });
});

/** This many files of the claim itself, and of other volumes in these folders. */
const nest = (own: number, others: number, except = ["films"]): Night => ({
  files: own + others,
  bytes: (own + others) * MIB,
  own: { files: own, bytes: own * MIB, except },
});

it.each<[string, Night[], number[], number | undefined]>([
  ["loses its own files", [nest(20, 1000), nest(0, 1000), nest(0, 2000)], [0], 0],
  ["gets them back", [nest(20, 1000), nest(0, 1000), nest(20, 1000)], [], undefined],
  [
    "loses them, and gets a further volume",
    [nest(20, 1000), nest(0, 1000), nest(0, 1000, ["films", "tv"])],
    [0],
    0,
  ],
  ["loses them, and takes over the other folder", [nest(20, 1000), nest(0, 1000), 1000], [0], 0],
  ["hands a folder to a new volume", [nest(100, 10), nest(10, 100, ["films", "tv"])], [], undefined],
  ["has no files of its own", [nest(0, 100), nest(0, 100)], [], undefined],
])("a claim with another volume in its folder that %s", (_, nights, kept, named) => {
  expect(backUp(nights, { source })).toEqual({ backups: 1, kept, named });
});

it("keeps only the snapshot of a deleted claim, and reports a claim that is created again empty", () => {
  expect(backUp([5, 5, "deleted", "deleted"], { source })).toEqual({ backups: 1, kept: [1] });
  expect(backUp([5, "deleted", { disk: "2" }], { source })).toEqual({ backups: 1, kept: [0], named: 0 });
});

it("does not trust the annotation that an earlier release has copied into a backup", () => {
  expect(backUp([5, { disk: "2", files: 5, bytes: 5 * MIB }], { source }, ["0"]).kept).toEqual([0]);
});

it("compares a database's base backups across a change of its primary", () => {
  const common = { source: { ...source, method: "base-backup" } } as const;
  const nights = [{ claim: "a/db-1", bytes: 900 * MIB }, ...repeat({ claim: "a/db-2", bytes: 40 * MIB }, 2)];
  expect(backUp(nights, common)).toMatchObject({ kept: [0], named: 0 });
});

it("reports a loss although the owner has replaced a larger copy with an older one", () => {
  const about = { claim: "a/photos", node: "w", disk: "1", hook: false, origin: writer };
  const copies = [0, 43, 13].map(
    (files, age): StoredCopy => ({
      ...about,
      files,
      bytes: files * MIB,
      snapshot: `${age}`,
      backup: `${age}`,
      taken: new Date((9 - age) * 86_400_000).toISOString(),
      ...(files === 43 && { decision: "replaced" }),
    }),
  );
  expect(listLosses(copies, "0")).toMatchObject([{ hint: expect.stringContaining("--from 2") }]);
});

it("a date that a slow clock has moved back by a year does not end the protection of a shrunk claim", () => {
  const [full, shrunk] = [
    ["2026-01-01", "20270101", 1_000],
    ["2027-01-04", "20270104", 600],
  ].map(([day, named, files]) => ({
    claim: "a/photos",
    node: "w",
    disk: "1",
    snapshot: String(named),
    hook: false,
    origin: writer,
    files: Number(files),
    bytes: Number(files) * MIB,
    taken: `${day}T00:00:00.000Z`,
    backup: `home-${named}T000000.000Z.castle-backup.age`,
  }));
  expect(selectFuller([known(shrunk), known(full)])).toMatchObject([{ files: 1_000 }]);
});
