import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import type { Report } from "../../../support/journal/step.ts";
import { readRecords, writeRecord } from "./kept-copies.ts";
import { isFromFuture, isMisdated, isMisdatedCopy, selectOrdered, sharesOrder } from "./order.ts";
import type { Origin } from "./origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import { formatOrigin, readBackups, readFileless, storeVerified } from "./stored-backups.ts";

const NEVER = new Date(0).toISOString();
const UNREAD = "The earlier backups cannot be read, so this one may not be dated after them";

/**
 * Returns a date after those of the cluster's backups. If one is dated next year, either its clock was wrong or this one
 * is. In both cases it was taken earlier, so `correctDates` gives it a date just before the new one.
 * @param clocks the times of this machine and of a node, either of which may be right
 */
export async function dateBackup(place: BackupPlace, writer: Origin, ...clocks: readonly number[]) {
  const late = new Date(Math.max(...clocks));
  // One unreadable file must not prevent a backup, which then counts as unchecked.
  const before = await readDates(place, writer, late).catch(ignoreFailure);
  const { latest = 0, future = [], lastUnchecked } = before ?? {};
  // The milliseconds give different names to two backups that start together.
  const taken = Math.max(Math.min(...clocks), latest + future.length + 1 + (late.getTime() % 1000));
  /** Call this just before the backup is stored. @returns its `lastUnchecked`, unless a correction has failed */
  const correctDates = async (report: Report): Promise<string | undefined> => {
    if (before === undefined) report({ type: "warning", message: UNREAD, hint: "castle backup list" });
    if (future.length === 0) return lastUnchecked;
    const message = `${future.at(-1)} was taken before this backup, but is dated after it`;
    const hint = "if the new backup's date is wrong, correct this machine's clock, and check network.ntp";
    try {
      // A loss stays reported only while a backup is dated at or after it.
      const lostAt = new Date(taken - future.length).toISOString();
      for (const copy of await readRecords(place.storage, place.castle))
        if (sharesOrder(copy.origin, writer) && isFromFuture({ taken: copy.lostAt ?? NEVER }, late))
          await writeRecord(place.storage, place.castle, { ...copy, lostAt });
      const found = await readDates(place, writer, late);
      // Oldest first, so that the order is right even if this is interrupted.
      for (const [index, name] of found.future.entries())
        await correctDate(place, found, name, new Date(taken - found.future.length + index));
      report({ type: "warning", message, hint });
      return lastUnchecked;
    } catch (error) {
      if (!isFailure(error)) throw error;
      report({ type: "warning", message: `${message}, and cannot be corrected: ${error.message}`, hint });
      return undefined;
    }
  };
  return { taken: new Date(taken), correctDates };
}

/** `future` has names, oldest first: also those of backups of which only a list or kept snapshots are left. */
async function readDates({ storage, castle }: BackupPlace, writer: Origin, now: Date) {
  const isRelated = ({ origin }: { readonly origin?: Origin | undefined }) => sharesOrder(origin, writer);
  const backups = (await readBackups(storage, castle, 0)).filter(isRelated);
  const lists = [...backups, ...(await readFileless(storage, castle)).filter(isRelated)];
  const records = (await readRecords(storage, castle)).filter(isRelated);
  const dates = new Map(records.map(({ backup, taken }) => [backup, new Date(taken)]));
  for (const { name, taken } of lists) dates.set(name, taken);
  const sorted = [...dates].toSorted(([, one], [, other]) => one.getTime() - other.getTime());
  const future = sorted.flatMap(([name, taken]) => (isFromFuture({ taken }, now) ? name : []));
  const unchecked = backups.find((one) => one.origin?.lastUnchecked === undefined && !isFromFuture(one, now));
  const latest = sorted[sorted.length - future.length - 1]?.[1].getTime() ?? 0;
  const lastUnchecked = unchecked?.taken.toISOString() ?? NEVER;
  return { backups, lists, records, latest, future, now, lastUnchecked };
}

/** If its place among the earlier backups is unknown, it is also marked. */
async function correctDate(
  { storage, castle }: BackupPlace,
  { backups, lists, records, now }: Awaited<ReturnType<typeof readDates>>,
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
