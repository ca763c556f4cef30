import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import type { Report } from "../../../support/journal/step.ts";
import { readRecords, writeRecord } from "./kept-copies.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isFromFuture, isMisdated, isMisdatedCopy, selectOrdered, sharesOrder } from "./order.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import { formatOrigin } from "../../../formats/backup/sidecars.ts";
import { readBackups, readFileless, type StoredBackup, storeVerified } from "./stored-backups.ts";

const NEVER = new Date(0).toISOString();
const UNREAD = "The earlier backups cannot be read, so this one may not be dated after them";

export interface BackupDate {
  readonly taken: Date;
  /** Call this just before the backup is stored. @returns its `lastUnchecked`, unless a correction has failed */
  readonly correctDates: (report: Report) => Promise<string | undefined>;
}

/** What a location has from the hypervisor of a new backup. */
interface ExistingDates {
  readonly now: Date;
  readonly backups: readonly StoredBackup[];
  /** `backups`, and those of which only the list of volumes is left. */
  readonly lists: readonly StoredBackup[];
  /** The snapshots that are kept apart from their backups. */
  readonly records: readonly StoredCopy[];
  /** The latest date that is not in the future; 0 if there is none. */
  readonly latestMs: number;
  /** The names of the backups that are dated in the future, oldest first. */
  readonly future: readonly string[];
  readonly lastUnchecked: string;
}

/**
 * Returns a date after those of the cluster's backups, so that the order of dates is the order of writing.
 *
 * For example, A is dated yesterday, and B next year. Either B's clock was wrong or this one is, but B was written first
 * in both cases. So the new backup is dated today, and `correctDates` dates B one millisecond before it.
 * @param clocks the times of this machine and of a node, either of which may be right
 */
export async function dateBackup(
  place: BackupPlace,
  writer: Origin,
  ...clocks: readonly number[]
): Promise<BackupDate> {
  // A date is in the future only if both clocks say so.
  const now = new Date(Math.max(...clocks));
  // One unreadable file must not prevent a backup, which then counts as unchecked.
  const existing = await readDates(place, writer, now).catch(ignoreFailure);
  const taken = new Date(Math.max(Math.min(...clocks), findEarliestFreeMs(existing, now)));
  const correctDates = async (report: Report): Promise<string | undefined> => {
    if (existing === undefined) report({ type: "warning", message: UNREAD, hint: "castle backup list" });
    if (existing === undefined || existing.future.length === 0) return existing?.lastUnchecked;
    const message = `${existing.future.at(-1)} was taken before this backup, but is dated after it`;
    const hint = "if the new backup's date is wrong, correct this machine's clock, and check network.ntp";
    try {
      await redateFuture(place, writer, existing, taken);
      report({ type: "warning", message, hint });
      return existing.lastUnchecked;
    } catch (error) {
      if (!isFailure(error)) throw error;
      report({ type: "warning", message: `${message}, and cannot be corrected: ${error.message}`, hint });
      return undefined;
    }
  };
  return { taken, correctDates };
}

/**
 * It matters if the latest backup is dated a few minutes ahead of the clock. With the latest at 10:00:00.000, and two
 * backups from next year, those need .001 and .002, so the new one gets at least .003.
 */
function findEarliestFreeMs(existing: ExistingDates | undefined, now: Date): number {
  const { latestMs = 0, future = [] } = existing ?? {};
  // Two backups that start together would otherwise compute the same date, and so the same name.
  const spreadMs = now.getTime() % 1000;
  return latestMs + future.length + 1 + spreadMs;
}

async function readDates(
  { storage, castle }: BackupPlace,
  writer: Origin,
  now: Date,
): Promise<ExistingDates> {
  const isRelated = ({ origin }: { readonly origin?: Origin | undefined }) => sharesOrder(origin, writer);
  const backups = (await readBackups(storage, castle, 0)).filter(isRelated);
  const lists = [...backups, ...(await readFileless(storage, castle)).filter(isRelated)];
  const records = (await readRecords(storage, castle)).filter(isRelated);
  // A backup's own date counts, if more than a kept snapshot is left of it.
  const dates = new Map(records.map(({ backup, taken }) => [backup, new Date(taken)]));
  for (const { name, taken } of lists) dates.set(name, taken);
  const oldestFirst = [...dates]
    .map(([name, taken]) => ({ name, taken }))
    .toSorted((one, other) => one.taken.getTime() - other.taken.getTime());
  const unchecked = backups.find((one) => one.origin?.lastUnchecked === undefined && !isFromFuture(one, now));
  return {
    now,
    backups,
    lists,
    records,
    latestMs: oldestFirst.findLast((one) => !isFromFuture(one, now))?.taken.getTime() ?? 0,
    future: oldestFirst.filter((one) => isFromFuture(one, now)).map(({ name }) => name),
    lastUnchecked: unchecked?.taken.toISOString() ?? NEVER,
  };
}

/** Gives the backups from the future the milliseconds just before `taken`, in their order. */
async function redateFuture(
  place: BackupPlace,
  writer: Origin,
  { future, now }: ExistingDates,
  taken: Date,
): Promise<void> {
  const { storage, castle } = place;
  const before = (count: number) => new Date(taken.getTime() - count);
  // A loss is reported only while a backup is dated at or after it, so a loss of next year moves with its backup.
  const lostAt = before(future.length).toISOString();
  for (const copy of await readRecords(storage, castle))
    if (sharesOrder(copy.origin, writer) && isFromFuture({ taken: copy.lostAt ?? NEVER }, now))
      await writeRecord(storage, castle, { ...copy, lostAt });
  // The snapshots may have taken hours since the dates were read.
  const current = await readDates(place, writer, now);
  // Oldest first, so that the order is right even if this is interrupted.
  for (const [index, name] of current.future.entries())
    await redate(place, current, name, before(current.future.length - index));
}

/** The new date would put a misdated backup after all others, so that one is also marked with `isMisdated`. */
async function redate(
  { storage, castle }: BackupPlace,
  { backups, lists, records, now }: ExistingDates,
  name: string,
  date: Date,
): Promise<void> {
  const list = lists.find((one) => one.name === name);
  const copies = records.filter(({ backup }) => backup === name);
  const isUnknown = list
    ? isMisdated(list, backups, now)
    : copies.some((copy) => isMisdatedCopy(copy, selectOrdered(backups, now), now));
  const change = { taken: date.toISOString(), ...(isUnknown && { isMisdated: true }) };
  for (const copy of copies) await writeRecord(storage, castle, { ...copy, ...change });
  const origin = list?.origin && { lastUnchecked: NEVER, ...list.origin, ...change };
  if (origin !== undefined) await storeVerified(storage, ...formatOrigin(name, origin));
}
