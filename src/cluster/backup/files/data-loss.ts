import { maxBy } from "es-toolkit";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";

/* Notices that a claim has lost its data: by the identity of its volume, or by its numbers of files and bytes. */

type Size = Pick<HeldVolume, "files" | "bytes">;

/** Fewer files say nothing: SQLite has three while it runs and one afterward, and Redis replaces its only one. */
const MIN_FILES = 10;
export const MIN_BYTES = 1024 ** 2;

const isTiny = ({ files, bytes }: Size) => files < MIN_FILES && bytes < MIN_BYTES;

/** Also compares what lies outside the folders of other volumes: /media/films must not hide that /media has lost its photos. */
function isBelow(share: number, now: HeldVolume, before: HeldVolume & Pick<StoredCopy, "lostAt">): boolean {
  const compare = (is: Size, was: Size) =>
    is.bytes < was.bytes * share || (was.files >= MIN_FILES && is.files < was.files * share);
  const { own: was, lostAt } = before;
  if (was === undefined) return compare(now, before);
  // If the other volumes were deleted, their files are still there.
  const is = now.own ?? {
    files: now.files - before.files + was.files,
    bytes: now.bytes - before.bytes + was.bytes,
  };
  // A folder that another volume has just taken over is no new loss, and does not end a known one.
  const hasSameFolders = now.own?.except.every((folder) => was.except.includes(folder)) === true;
  const isComparable = lostAt !== undefined || (hasSameFolders && (!isTiny(was) || is.bytes === 0));
  return compare(now, before) || (isComparable && compare(is, was));
}

/** A tiny volume counts only if it is now empty. */
export function hasLostMost(now: HeldVolume, before: HeldVolume): boolean {
  return isBelow(0.5, now, before) && (!isTiny(before) || now.bytes === 0);
}

export const hasShrunk = (now: HeldVolume, before: HeldVolume): boolean => isBelow(0.9, now, before);

/** Whether the files that the volume had at that time are gone. Of 100, a few may be left, as `rm -rf *` leaves those with a dot. */
export function lacksFiles(
  now: HeldVolume,
  before: HeldVolume,
  time = before.births?.youngest ?? Infinity,
): boolean {
  const { files } = before.own ?? before;
  // A new volume inside it may have taken over all of its files.
  const isDivided = now.own?.except.some((folder) => before.own?.except.includes(folder) !== true) === true;
  const survivor = files >= 10 * MIN_FILES ? now.births?.tenthOldest : now.births?.oldest;
  return files >= MIN_FILES && !isDivided && (survivor ?? Infinity) > time;
}

/**
 * Whether the claim is on a new or wiped volume that castle did not fill. A volume is new if it has another top folder,
 * and wiped if its files are gone. For example, PostgreSQL creates as many files again, but all of them are younger.
 * Files that are replaced before every backup, such as hourly dumps, count only the first time.
 */
export function isWiped(now: HeldVolume, before: HeldVolume): boolean {
  const { births, filledAt } = now;
  if (before.files === 0) return false;
  const isGone = (time?: number) => before.births?.isRenewed !== true && lacksFiles(now, before, time);
  const isSame =
    births === undefined || before.births === undefined
      ? now.disk === before.disk
      : births.folder === before.births.folder && !isGone();
  if (isSame || filledAt === undefined) return !isSame && now.restoredFrom !== before.snapshot;
  const filledMs = (filledAt + 1) * 1000;
  return births !== undefined && (births.folder > filledMs || isGone(filledMs));
}

/**
 * Returns a key that all copies of the same data share. It is the claim, except that the base backups of shop/pg-1 and
 * shop/pg-2 both get "database shop/pg", because either instance may have been the primary.
 */
export function nameData({ claim, source }: Pick<HeldVolume, "claim" | "source">): string {
  return source?.method === "base-backup" ? `database ${claim.replace(/-\d+$/, "")}` : claim;
}

function listLacking({ lostAt, lostIn, origin }: StoredCopy): readonly string[] {
  return lostAt === undefined ? [] : (lostIn ?? (origin ? [origin.lineage] : []));
}

/** Whether a backup of this lineage has found that the claim had lost the copy's data. */
export function isLostIn(copy: StoredCopy, lineage = ""): boolean {
  return listLacking(copy).includes(lineage);
}

export function addLoss(copy: StoredCopy, lineage: string, time: string): StoredCopy {
  return { ...copy, lostAt: copy.lostAt ?? time, lostIn: [...new Set([...listLacking(copy), lineage])] };
}

/** Another lineage may still lack the data, such as the original of a restored copy. */
export function endLoss(copy: StoredCopy, lineage: string | undefined): StoredCopy {
  const lostIn = listLacking(copy).filter((one) => one !== lineage);
  return lostIn.length > 0
    ? { ...copy, lostIn }
    : { ...copy, lostAt: undefined, lostIn: undefined, isWiped: undefined };
}

/** Up to 0.6.0, new cluster secrets started a lineage, so such a copy counts if the claim's volume has its data from there. */
function isPredecessor({ origin, disk, snapshot }: StoredCopy, current: StoredCopy): boolean {
  if (origin?.lineage === current.origin?.lineage) return true;
  const isEarlier = origin?.counter === undefined && origin?.hypervisor === current.origin?.hypervisor;
  return isEarlier && (disk === current.disk || snapshot === current.restoredFrom);
}

/**
 * The copies with data that the first one has lost. A loss that only sizes show ends when 90% is back.
 * @param history the copies of one claim, its current one first
 */
export function listLost<T extends StoredCopy>([current, ...older]: readonly T[]): readonly T[] {
  if (current === undefined) return [];
  const lineage = current.origin?.lineage;
  return older.filter((copy) => {
    if (copy.decision !== undefined || copy.isMissing === true || nameData(copy) !== nameData(current))
      return false;
    if (!isLostIn(copy, lineage)) return isPredecessor(copy, current) && hasLostMost(current, copy);
    return copy.isWiped === true || (isTiny(copy) ? hasLostMost : hasShrunk)(current, copy);
  });
}

/** The one of `listLost` to tell the owner about: the newest that has not itself lost most of the data. */
export function findLost<T extends StoredCopy>(history: readonly T[]): T | undefined {
  const lost = listLost(history);
  const largest = maxBy(lost, ({ bytes }) => bytes);
  return lost.find((copy) => !hasLostMost(copy, largest ?? copy));
}
