import { parseBackupName } from "./file-name.ts";
import type { StoredCopy } from "./kept-copies.ts";
import type { Origin, Reader } from "./origin.ts";
import type { StoredBackup } from "./stored-backups.ts";

/* Backups are ordered by their dates, which `dateBackup` keeps in the order of writing. Earlier releases did not. */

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

/** In milliseconds. A slow clock may have "corrected" a right date, so the one in the name counts once it has come. */
export function measureAge(name: string, taken: Date, now: Date): number {
  const named = parseBackupName(name);
  const isLater = named !== undefined && named.taken > taken && !isFromFuture(named, now);
  return now.getTime() - (isLater ? named.taken : taken).getTime();
}

/** The mark ends on the date in the name: if it was the marker's clock that was wrong, as soon as that is right again. */
function isStillMarked(copy: Pick<StoredCopy, "backup" | "isMisdated">, now: Date): boolean {
  return copy.isMisdated === true && isFromFuture(parseBackupName(copy.backup) ?? { taken: now }, now);
}

/**
 * Whether the backup's place in the order is unknown. One that is dated next year is the newest, because the next one
 * corrects its date. But if 0.5.0 wrote one last night, either may be the newer.
 */
export function isMisdated(backup: StoredBackup, all: readonly StoredBackup[], now: Date): boolean {
  if (isStillMarked({ ...backup.origin, backup: backup.name }, now)) return true;
  const last = backup.origin?.lastUnchecked;
  const mayBeLater = ({ origin, taken }: StoredBackup) =>
    last === undefined || (origin?.lastUnchecked === undefined && taken.toISOString() > last);
  const isPast = (one: StoredBackup) => !isFromFuture(one, now) && sharesOrder(one.origin, backup.origin);
  return isFromFuture(backup, now) && all.some((one) => isPast(one) && mayBeLater(one));
}

/** Leaves out misdated backups and other hosts' future ones, which nobody corrects, unless there are no others. */
export function selectOrdered(backups: readonly StoredBackup[], now: Date, reader?: Reader) {
  const hosts = [backups.find((one) => !isFromFuture(one, now))?.origin, ...(reader ? [reader] : [])];
  const isStray = (one: StoredBackup) =>
    isFromFuture(one, now) && !hosts.some((host) => sharesOrder(host, one.origin));
  const ordered = backups.filter((one) => !isMisdated(one, backups, now) && !isStray(one));
  return ordered.length === 0 ? backups : ordered;
}

/** @param ordered the backups that count */
export function isMisdatedCopy(copy: StoredCopy, ordered: readonly StoredBackup[], now: Date): boolean {
  if (ordered.some(({ name }) => name === copy.backup)) return false;
  const isAfterAll = ordered.every(({ taken }) => taken.toISOString() < copy.taken);
  return isStillMarked(copy, now) || (isFromFuture(copy, now) && isAfterAll);
}

export function putMisdatedLast(copies: readonly StoredCopy[], ordered: readonly StoredBackup[], now: Date) {
  const rank = (copy: StoredCopy) => Number(isMisdatedCopy(copy, ordered, now));
  return copies.toSorted((one, other) => rank(one) - rank(other));
}
