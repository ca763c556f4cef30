import { describe, expect, it } from "vitest";
import { HOME, openHistory, VOLUME } from "../../../../test/fixtures/backup-history.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { addLineage } from "../../../formats/backup/origin.ts";
import { listLosses } from "./choose-copy.ts";
import type { StoredCopy } from "./copies.ts";
import { isWiped } from "./data-loss.ts";
import { markRestored } from "./mark-copies.ts";
import { readAs } from "./origin.ts";

const writer = addLineage(HOME);
const MIB = 1024 ** 2;
const source = { storageClass: "local-path", method: "files" } as const;

type Night = number | Partial<HeldVolume> | "deleted";

/**
 * Takes a backup each night with `keep: 1`. A number is that many files of 1 MiB.
 * @returns the nights of the snapshots that are kept besides the last backup, and of the one that its warning names
 */
async function backUp(nights: readonly Night[], common: Partial<HeldVolume> = {}) {
  const history = openHistory({ retention: { count: 1, monthly: 0 } });
  let hint: string | undefined;
  for (const night of nights) {
    const size = typeof night === "number" ? { files: night, bytes: night * MIB } : night;
    const held = size === "deleted" ? [] : [{ ...common, ...size }];
    const { losses } = await history.backUp({ held, ...(common.source === undefined && { disks: ["1"] }) });
    hint = losses[0]?.hint;
  }
  return {
    backups: (await history.listBackups()).length,
    kept: (await history.listSnapshots()).filter((night) => night < nights.length - 1),
    named: hint && history.names.findIndex((name) => hint.includes(name)),
  };
}

const repeat = (night: Night, length: number) => Array.from({ length }, () => night);

describe.each([{}, { source }])("a claim with %j", (common) => {
  it.each<[string, Night[], number[], number | undefined]>([
    ["grows", [10, 20, 30], [], undefined],
    ["varies a little", [100, 95, 100, 92], [], undefined],
    ["is emptied", [90, 100, ...repeat(0, 100)], [1], 1],
    ["is refilled with a few default files", [100, 0, 3, 4, 5], [0], 0],
    ["gets new files, which are not its data", [100, 0, 30, 60, 80], [0], 0],
    ["is emptied twice", [100, 0, 20, 0], [0, 2], 0],
    ["gets its data back", [100, 0, 0, 100], [], undefined],
    ["is tidied up", [100, 70, 70], [], undefined],
    ["is tidied up and later emptied", [100, 70, 70, 0], [2], 2],
    ["loses its files but not its bytes", [100, { files: 2, bytes: 100 * MIB }], [0], 0],
    ["loses its bytes but not its files", [100, { files: 100, bytes: 0 }], [0], 0],
    ["loses SQLite's two extra files", [3, { files: 1, bytes: 3 * MIB }], [], undefined],
    ["is tiny and shrinks", [{ bytes: 900 }, { bytes: 10 }], [], undefined],
    ["is tiny and is emptied", [{ bytes: 900 }, 0], [0], 0],
  ])("that %s", async (_, nights, kept, named) => {
    expect(await backUp(nights, common)).toEqual({ backups: 1, kept, named });
  });

  it("that is emptied and then deleted keeps its full snapshot", async () => {
    expect((await backUp([100, 0, "deleted", "deleted", "deleted"], common)).kept).toContain(0);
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
])("a claim with another volume in its folder that %s", async (_, nights, kept, named) => {
  expect(await backUp(nights, { source })).toEqual({ backups: 1, kept, named });
});

it("keeps only the snapshot of a deleted claim, and reports a claim that is created again empty", async () => {
  expect(await backUp([5, 5, "deleted", "deleted"], { source })).toEqual({ backups: 1, kept: [1] });
  expect(await backUp([5, "deleted", { disk: "2" }], { source })).toEqual({
    backups: 1,
    kept: [0],
    named: 0,
  });
});

it("reports a gradual loss against a monthly snapshot, and then keeps that beyond its year", async () => {
  const { backUp: takeBackup, listSnapshots, names } = openHistory({ retention: { count: 1 } });
  const losses = [];
  for (const [day, files] of [
    [30, 100],
    [31, 85],
    [32, 70],
    [33, 55],
    [34, 44],
    [800, 44],
    [801, 44],
  ] as const)
    losses.push((await takeBackup({ day, held: [{ files, bytes: files * MIB }] })).losses[0]?.hint);
  expect(losses.map((hint) => hint?.includes(names[0] ?? "") === true)).toEqual([
    false,
    false,
    false,
    false,
    true,
    true,
    true,
  ]);
  expect(await listSnapshots()).toEqual([0, 3, 6]);
});

it("compares a database's base backups across a change of its primary", async () => {
  const common = { source: { ...source, method: "base-backup" } } as const;
  const nights = [{ claim: "a/db-1", bytes: 900 * MIB }, ...repeat({ claim: "a/db-2", bytes: 40 * MIB }, 2)];
  expect(await backUp(nights, common)).toMatchObject({ kept: [0], named: 0 });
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
  expect(listLosses(copies, readAs(writer), "0")).toMatchObject([
    { hint: expect.stringContaining("--from 2") },
  ]);
});

describe("isWiped", () => {
  const births = { folder: 1_000, oldest: 2_000, youngest: 9_000 };
  const before = { ...VOLUME, snapshot: "before", files: 10, births };
  const newFiles = { ...births, oldest: 60_000, youngest: 61_000 };
  const newFolder = { ...newFiles, folder: 59_000 };

  it.each<[string, boolean, Partial<HeldVolume>, Partial<HeldVolume>?]>([
    ["nothing has changed", false, {}],
    ["only the youngest file is left", false, { births: { ...newFiles, oldest: 9_000 } }],
    ["the same volume is on another node", false, { disk: "2" }],
    ["all files are new", true, { births: newFiles }],
    ["no file is left", true, { files: 0, births: { folder: 1_000 } }],
    ["all of nine files are new", false, { births: newFiles }, { files: 9 }],
    [
      "one of 100 files is left",
      true,
      { births: { ...newFiles, oldest: 9_000, tenthOldest: 60_000 } },
      { files: 100 },
    ],
    [
      "ten of 100 files are left",
      false,
      { births: { ...newFiles, oldest: 8_000, tenthOldest: 9_000 } },
      { files: 100 },
    ],
    ["the folder of one file is new", true, { births: newFolder }, { files: 1 }],
    ["the folder is new, and the former one was empty", false, { births: newFolder }, { files: 0 }],
    ["castle has filled the new folder", false, { births: newFolder, filledAt: 61 }],
    ["it was wiped after castle had filled it", true, { births: newFiles, filledAt: 9 }],
    ["the folder is newer than what castle has filled", true, { births: newFolder, filledAt: 9 }],
    [
      "the disk is the same, and the earlier backup has no births",
      false,
      { births: newFolder },
      { births: undefined },
    ],
    ["the disk is new, and has no births", true, { disk: "2", births: undefined }],
    ["castle has filled such a disk", false, { disk: "2", births: undefined, filledAt: 61 }],
    [
      "0.6.0 has restored the snapshot to it",
      false,
      { disk: "2", births: undefined, restoredFrom: "before" },
    ],
  ])("if %s: %s", (_, expected, now, earlier = {}) => {
    expect(isWiped({ ...before, ...now }, { ...before, ...earlier })).toBe(expected);
  });
});

const born = (at: number) => ({
  files: 1_000,
  bytes: 40 * MIB,
  births: { folder: 1, oldest: at, tenthOldest: at, youngest: at },
});

it("a database that has initialized itself again keeps its real copy, until that is restored", async () => {
  const { backUp: takeBackup, listSnapshots, place } = openHistory({ retention: { count: 1, monthly: 0 } });
  const real = await takeBackup({ held: [born(1_000)] });
  for (const day of [1, 2, 500])
    expect((await takeBackup({ day, held: [born(5_000)] })).losses).toMatchObject([
      {
        message: expect.stringContaining("is on a new or wiped volume"),
        hint: expect.stringContaining(real.name),
      },
    ]);
  expect(await listSnapshots()).toEqual([0, 3]);
  await markRestored(place, readAs(writer), real.volumes?.held ?? []);
  expect((await takeBackup({ day: 501, held: [{ ...born(9_000), filledAt: 9 }] })).losses).toEqual([]);
  expect(await listSnapshots()).toEqual([4]);
});

it("files that are replaced before every backup are reported once", async () => {
  const { backUp: takeBackup, listSnapshots } = openHistory({ retention: { count: 1, monthly: 0 } });
  for (const night of [1, 2, 3, 4, 5]) await takeBackup({ held: [born(night * 1_000)] });
  expect(await listSnapshots()).toEqual([0, 4]);
});

it("a backup without creation times does not hide a wipe", async () => {
  const { backUp: takeBackup } = openHistory({ retention: { count: 3 } });
  const real = await takeBackup({ held: [born(1_000)] });
  await takeBackup({ held: [{ ...born(0), births: undefined }] });
  const { losses } = await takeBackup({ held: [born(5_000)] });
  expect(losses).toMatchObject([{ hint: expect.stringContaining(real.name) }]);
});
