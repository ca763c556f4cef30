import { parseBackupName } from "../../../formats/backup/file-name.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import type { Reader } from "./origin.ts";
import type { StoredBackup } from "./stored-backups.ts";

/*
 * Backups are ordered by their dates, which `dateBackup` keeps in the order of writing. A backup without
 * `origin.lastUnchecked` is "unchecked": its writer did not look at the dates of the others.
 */

/** Clocks differ by this much without anything being wrong. */
export const CLOCK_TOLERANCE_MS = 15 * 60 * 1000;

export function isFromFuture({ taken }: { readonly taken: Date | string }, now: Date): boolean {
  return new Date(taken).getTime() - now.getTime() > CLOCK_TOLERANCE_MS;
}

export function sortByDate(backups: readonly StoredBackup[]): readonly StoredBackup[] {
  return backups.toSorted((one, other) => other.taken.getTime() - one.taken.getTime());
}

/** Only the backups of one hypervisor are in order. A cluster keeps its hypervisor when it gets new secrets. */
export function sharesOrder(one?: Pick<Origin, "hypervisor">, other?: Pick<Origin, "hypervisor">): boolean {
  return one === undefined || other === undefined || one.hypervisor === other.hypervisor;
}

export function hasWrongDate({ origin, taken }: Pick<StoredBackup, "origin" | "taken">, now: Date): boolean {
  return origin?.taken !== undefined || isFromFuture({ taken }, now);
}

/**
 * Returns the backup's age in milliseconds. The date in its name counts again once that has passed. For example, a machine
 * whose clock says 2020 "corrects" yesterday's backup to 2020. It is still one day old, so retention must not delete it.
 */
export function measureAge(name: string, taken: Date, now: Date): number {
  const named = parseBackupName(name);
  const isLater = named !== undefined && named.taken > taken && !isFromFuture(named, now);
  return now.getTime() - (isLater ? named.taken : taken).getTime();
}

/**
 * `isMisdated` counts only while the date in the backup's name is in the future. For example, a machine whose clock says
 * 2020 marks yesterday's backup. The mark has no effect for a reader whose clock is right.
 */
function isStillMarked(copy: Pick<StoredCopy, "backup" | "isMisdated">, now: Date): boolean {
  return copy.isMisdated === true && isFromFuture(parseBackupName(copy.backup) ?? { taken: now }, now);
}

/**
 * Whether the backup's place in the order is unknown.
 *
 * Usually, a backup that is dated next year is the newest, because a later one would have corrected its date. An unchecked
 * backup corrects nothing. So if one of those is dated last night, either may be the newer, unless the writer of next
 * year's backup has seen it, and has recorded that in `lastUnchecked`.
 */
export function isMisdated(backup: StoredBackup, all: readonly StoredBackup[], now: Date): boolean {
  if (isStillMarked({ ...backup.origin, backup: backup.name }, now)) return true;
  const isPast = (one: StoredBackup) => !isFromFuture(one, now) && sharesOrder(one.origin, backup.origin);
  return isFromFuture(backup, now) && all.some((one) => isPast(one) && mayBeWrittenAfter(one, backup));
}

function mayBeWrittenAfter({ origin, taken }: StoredBackup, other: StoredBackup): boolean {
  const lastSeen = other.origin?.lastUnchecked;
  if (lastSeen === undefined) return true;
  return origin?.lastUnchecked === undefined && taken.toISOString() > lastSeen;
}

/**
 * Returns the backups whose dates can be compared, or all if there are none. It leaves out misdated backups, and future
 * ones of other hosts. For example, the former hosts wrote one that is dated next year. The new hosts never correct it, so
 * it would count as the newest for a year.
 */
export function selectOrdered(
  backups: readonly StoredBackup[],
  now: Date,
  reader?: Reader,
): readonly StoredBackup[] {
  const hosts = [backups.find((one) => !isFromFuture(one, now))?.origin, ...(reader ? [reader] : [])];
  const isStray = (one: StoredBackup) =>
    isFromFuture(one, now) && !hosts.some((host) => sharesOrder(host, one.origin));
  const ordered = backups.filter((one) => !isMisdated(one, backups, now) && !isStray(one));
  return ordered.length === 0 ? backups : ordered;
}

/**
 * As `isMisdated`, for a snapshot whose backup may be deleted.
 * @param ordered from `selectOrdered`
 */
export function isMisdatedCopy(copy: StoredCopy, ordered: readonly StoredBackup[], now: Date): boolean {
  if (ordered.some(({ name }) => name === copy.backup)) return false;
  const isAfterAll = ordered.every(({ taken }) => taken.toISOString() < copy.taken);
  return isStillMarked(copy, now) || (isFromFuture(copy, now) && isAfterAll);
}

export function putMisdatedLast(
  copies: readonly StoredCopy[],
  ordered: readonly StoredBackup[],
  now: Date,
): readonly StoredCopy[] {
  const rank = (copy: StoredCopy) => Number(isMisdatedCopy(copy, ordered, now));
  return copies.toSorted((one, other) => rank(one) - rank(other));
}
