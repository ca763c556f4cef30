import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished } from "vitest";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { DAY_MS, HOUR_MS } from "../../../support/units.ts";
import { dateBackup } from "./date-backup.ts";
import { backupFileName, originFileName } from "../../../formats/backup/file-name.ts";
import { readNewestBackups } from "./newest-backups.ts";
import { selectOrdered } from "./order.ts";
import { planRetention, type Retention } from "./retention.ts";
import { createFolderStorage } from "../../../clients/storage/folder.ts";
import { formatSidecars } from "../../../formats/backup/sidecars.ts";
import { readBackups, type StoredBackup } from "./stored-backups.ts";

const OWN = { cluster: "id", hypervisor: "proxmox:pve1" };
const toDate = (day: number) => new Date(Date.UTC(2027, 0, 1) + day * DAY_MS);
const listNames = (backups: readonly StoredBackup[]) => backups.map(({ name }) => name);

const refuse = () => Promise.reject(new CastleError("backup/place", { message: "write-once" }));

/** Each method takes the day that its machine's clock shows. */
async function openLocation() {
  const folder = await mkdtemp(join(tmpdir(), "castle-dates-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const place = { storage: createFolderStorage(folder), castle: "home" };
  const { storage } = place;
  const store = async (taken: Date, origin: typeof OWN & { lastUnchecked?: string | undefined }) => {
    const name = backupFileName({ castle: "home", taken });
    for (const [file, content] of formatSidecars(name, origin, undefined)) await storage.write(file, content);
    await storage.write(name, Buffer.of(1));
    return name;
  };
  const save = (name: string, content: Uint8Array) => storage.write(name, content);
  const date = async (day: number, clockError: number, origin: typeof OWN, write: typeof save) => {
    const time = toDate(day).getTime();
    const dated = await dateBackup(
      { ...place, storage: { ...storage, write } },
      origin,
      time,
      time - clockError,
    );
    return { taken: dated.taken, lastUnchecked: await dated.correctDates(() => undefined) };
  };
  return {
    storage,
    writeAsEarlierRelease: (day: number) => store(toDate(day), OWN),
    write: async (day: number, clockError = 0, origin = OWN, write = save) => {
      const { taken, lastUnchecked } = await date(day, clockError, origin, write);
      return store(taken, { ...origin, lastUnchecked });
    },
    /** A backup that is killed after its first correction. */
    interrupt: (day: number) => {
      let writes = 0;
      const write = (name: string, content: Uint8Array) =>
        writes++ === 0 ? storage.write(name, content) : Promise.reject(new Error("killed"));
      return date(day, 0, OWN, write).catch(() => undefined);
    },
    list: async (day: number) => listNames(selectOrdered(await readBackups(storage, "home"), toDate(day))),
    findNewest: async (day: number) => {
      const [now, count] = [toDate(day), 1];
      const select = (all: readonly StoredBackup[]) => selectOrdered(all, now);
      return (await readNewestBackups(place, { reader: OWN, now, count, select })).backups[0]?.name;
    },
    expire: async (day: number, retention: Retention) =>
      planRetention(await readBackups(storage, "home"), { writer: OWN, retention, now: toDate(day) }).removed,
  };
}

it("every reader finds the backups in the order of writing, whatever any clock shows", async () => {
  const error = fc.constantFrom(0, 0, 0, -400, -3, -1, -0.1, -0.005, 0.005, 0.1, 1, 3, 400);
  const steps = fc.array(fc.tuple(error, error, error, fc.boolean()), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.asyncProperty(steps, async (all) => {
      const location = await openLocation();
      const written: string[] = [];
      for (const [index, [laptop, node, reader, isKilled]] of all.entries()) {
        const day = index * 1.0001;
        if (isKilled && index > 0) await location.interrupt(day + laptop);
        else written.unshift(await location.write(day + laptop, (laptop - node) * DAY_MS));
        expect(await location.list(day + reader)).toEqual(written);
        expect(await location.findNewest(day + reader)).toBe(written[0]);
        expect(await location.expire(day + reader, { count: 1 })).toEqual(written.slice(1));
      }
    }),
    { numRuns: 60 },
  );
});

it("of two clocks, the earlier one gives the date, but not one before the previous backup", async () => {
  const { write } = await openLocation();
  expect(await write(5, 5 * DAY_MS)).toContain("20270101T000000.000Z");
  expect(await write(-1, -2 * DAY_MS)).toContain("20270101T000000.001Z");
});

it("a slow clock does not make keepDays expire backups early", async () => {
  const { write, expire } = await openLocation();
  const names = [await write(0), await write(5), await write(-30), await write(6)];
  expect(await expire(8, { days: 7 })).toEqual(names.slice(0, 1));
});

it("keepDays expires a backup that was dated next year, by its corrected date", async () => {
  const { write, expire } = await openLocation();
  const [misdated] = [await write(400), await write(1), await write(5)];
  expect(await expire(7, { days: 7 })).toEqual([]);
  expect(await expire(9, { days: 7 })).toContain(misdated);
});

it("a lab leaves the dates of the real cluster's backups alone", async () => {
  const { write, storage } = await openLocation();
  const file = originFileName(await write(5));
  const before = await storage.read(file);
  await write(0, 0, { ...OWN, hypervisor: "lab:home" });
  expect(await storage.read(file)).toEqual(before);
});

it("a backup from the future is passed over if its origin is lost, or cannot be corrected", async () => {
  for (const isLost of [true, false]) {
    const { write, storage, list } = await openLocation();
    const [first, future] = [await write(0), await write(400)];
    if (isLost) await storage.remove(originFileName(future));
    const last = await write(2, 0, OWN, refuse);
    expect(await list(3)).toEqual([last, first]);
  }
});

it("a location that cannot be read does not prevent a backup, which then counts as unchecked", async () => {
  const { storage } = await openLocation();
  const dated = await dateBackup(
    { storage: { ...storage, list: refuse }, castle: "home" },
    OWN,
    toDate(1).getTime(),
  );
  const events: object[] = [];
  const lastUnchecked = await dated.correctDates((event) => void events.push(event));
  expect([dated.taken, lastUnchecked]).toEqual([toDate(1), undefined]);
  expect(events).toMatchObject([{ type: "warning", message: expect.stringContaining("cannot be read") }]);
});

describe("with backups of an earlier release", () => {
  it("one from the future is kept and passed over, and does not become the newest on its date", async () => {
    const { write, writeAsEarlierRelease, list, findNewest, expire } = await openLocation();
    await writeAsEarlierRelease(100);
    const second = await writeAsEarlierRelease(1);
    expect(await list(2)).toEqual([second]);
    const third = await write(2);
    expect(await list(99)).toEqual([third, second]);
    expect(await expire(99, { count: 1 })).toEqual([second]);
    expect(await findNewest(101)).toBe(third);
  });

  it("they are all in order again once a slow clock is right", async () => {
    const { write, writeAsEarlierRelease, list } = await openLocation();
    const names = [await writeAsEarlierRelease(0), await writeAsEarlierRelease(2), await write(1)];
    expect(await list(3)).toEqual(names.toReversed());
  });

  it("a schedule that is not updated yet takes the newest backup, also after two from the future", async () => {
    const { write, writeAsEarlierRelease, list } = await openLocation();
    await write(100);
    await write(101);
    const nightly = await writeAsEarlierRelease(1);
    expect(await list(2)).toEqual([nightly]);
  });

  it("a slow laptop finds the backup that has followed them", async () => {
    const { write, writeAsEarlierRelease, list } = await openLocation();
    const names = [await writeAsEarlierRelease(0), await write(1)];
    expect(await list(1 - (2 * HOUR_MS) / DAY_MS)).toEqual(names.toReversed());
  });

  it("if all are in the future, they are in order", async () => {
    const { write, writeAsEarlierRelease, list } = await openLocation();
    const names = [await writeAsEarlierRelease(1), await writeAsEarlierRelease(2), await write(0)];
    expect(await list(3)).toEqual(names.toReversed());
  });
});
