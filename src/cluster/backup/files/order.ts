import type { StoredCopy } from "./kept-copies.ts";
import type { Origin } from "./origin.ts";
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

/** Also true if the origin is unknown. A cluster keeps its hypervisor when it gets new secrets. */
export function mayBeOn(
  { origin }: { readonly origin?: Origin | undefined },
  hypervisor: string | undefined,
): boolean {
  return origin === undefined || hypervisor === undefined || origin.hypervisor === hypervisor;
}

/** Whether an earlier release has written the backup, and nothing is known to be wrong with its date. */
export function isUnchecked({ origin }: StoredBackup): boolean {
  return origin?.lastUnchecked === undefined && origin?.isMisdated !== true;
}

/**
 * Whether the backup's place in the order is unknown. One that is dated next year is the newest, because the next one
 * corrects its date. But if 0.5.0 wrote one last night, either may be the newer.
 */
export function isMisdated(backup: StoredBackup, all: readonly StoredBackup[], now: Date): boolean {
  const { hypervisor, lastUnchecked = "", isMisdated: isMarked = false } = backup.origin ?? {};
  if (isMarked || !isFromFuture(backup, now)) return isMarked;
  const unchecked = all.filter((one) => isUnchecked(one) && mayBeOn(one, hypervisor));
  return unchecked.some((one) => !isFromFuture(one, now) && one.taken.toISOString() > lastUnchecked);
}

/** Leaves out the misdated backups, unless there are no others. */
export function selectOrdered(backups: readonly StoredBackup[], now: Date): readonly StoredBackup[] {
  const ordered = backups.filter((backup) => !isMisdated(backup, backups, now));
  return ordered.length === 0 ? backups : ordered;
}

/** @param ordered the backups that count */
export function isMisdatedCopy(copy: StoredCopy, ordered: readonly StoredBackup[], now: Date): boolean {
  if (ordered.some(({ name }) => name === copy.backup)) return false;
  const isAfterAll = ordered.every(({ taken }) => taken.toISOString() < copy.taken);
  return copy.isMisdated === true || (isFromFuture(copy, now) && isAfterAll);
}

export function putMisdatedLast(copies: readonly StoredCopy[], ordered: readonly StoredBackup[], now: Date) {
  const rank = (copy: StoredCopy) => Number(isMisdatedCopy(copy, ordered, now));
  return copies.toSorted((one, other) => rank(one) - rank(other));
}
