import type { HeldVolume } from "../../../formats/backup/contents.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { measureAge } from "./order.ts";

/* Compares the copies of one claim by their numbers of files and bytes. */

type Size = Pick<StoredCopy, "files" | "bytes" | "own" | "lostAt">;

/** Below this, the number of files is ignored: SQLite has three while it runs, and one after it has stopped. */
const MIN_FILES = 10;
export const MIN_BYTES = 1024 ** 2;
/** How long a copy is kept for a claim that has shrunk by less than half, in case it goes on shrinking. */
const SHRINKING_MS = 90 * 24 * 60 * 60 * 1000;

/**
 * The totals, and what lies outside the folders of other volumes: the films in /media/films must not hide that /media has
 * lost its photos. A folder that another volume has just taken over is no loss.
 */
function pairSizes(now: Size, before: Size): readonly (readonly [now: Size, before: Size])[] {
  const totals = [now, before] as const;
  const { own, lostAt } = before;
  if (own === undefined) return [totals];
  const hasSameFolders = now.own?.except.every((folder) => own.except.includes(folder)) === true;
  // A known loss does not end when the other volumes are deleted, and leave their files.
  const ownNow = now.own ?? {
    files: Math.max(0, now.files - before.files + own.files),
    bytes: Math.max(0, now.bytes - before.bytes + own.bytes),
  };
  const isComparable = lostAt !== undefined || (hasSameFolders && (!isTiny(own) || ownNow.bytes === 0));
  return isComparable ? [totals, [ownNow, own]] : [totals];
}

function isBelow(share: number, ...copies: [now: Size, before: Size]): boolean {
  return pairSizes(...copies).some(
    ([now, before]) =>
      now.bytes < before.bytes * share || (before.files >= MIN_FILES && now.files < before.files * share),
  );
}

function hasAsMuch(...copies: [now: Size, before: Size]): boolean {
  return pairSizes(...copies).every(
    ([now, before]) => now.files >= before.files && now.bytes >= before.bytes,
  );
}

const hasLostMost = (now: Size, before: Size): boolean => isBelow(0.5, now, before);
export const hasShrunk = (now: Size, before: Size): boolean => isBelow(0.9, now, before);
const isTiny = ({ files, bytes }: Size) => files < MIN_FILES && bytes < MIN_BYTES;

/**
 * Returns a key that all copies of the same data share. It is the claim, except that the base backups of shop/pg-1 and
 * shop/pg-2 both get "database shop/pg", because either instance may have been the primary.
 */
export function nameData({ claim, source }: HeldVolume): string {
  return source?.method === "base-backup" ? `database ${claim.replace(/-\d+$/, "")}` : claim;
}

/**
 * Returns the copies with data that the newest one lacks: the largest, and the last one before each sudden loss.
 * `lostAt` is set once the claim has lost more than half of that data, until it has 90% again.
 * @param history the copies of one claim, newest first
 */
export function selectFuller(history: readonly StoredCopy[]): readonly StoredCopy[] {
  const existing = history.filter(({ isMissing }) => isMissing !== true);
  const [newest] = existing;
  const candidates = history.flatMap((copy) => {
    if (copy.decision === "released") return [];
    // The claim was deleted after the loss, and its emptied copies have expired.
    if (newest === undefined || copy.taken >= newest.taken) return copy.lostAt === undefined ? [] : copy;
    if (!hasShrunk(newest, copy)) return [];
    const later = existing.filter(({ taken }) => taken > copy.taken);
    const lostAt = findLossTime(copy, later);
    const { shrunkAt = (later.findLast((one) => hasShrunk(one, copy)) ?? newest).taken } = copy;
    const isShrinking =
      !isTiny(copy) && measureAge(copy.backup, new Date(shrunkAt), new Date(newest.taken)) < SHRINKING_MS;
    if (lostAt === undefined && !isShrinking) return [];
    // A copy that the owner has replaced or released does not stand in for this one.
    const peers = later.filter(({ decision }) => decision === undefined || decision === copy.decision);
    if (peers.some((one) => hasAsMuch(one, copy))) return [];
    return { ...copy, lostAt, shrunkAt };
  });
  return candidates.filter((copy) => {
    const peers = candidates.filter(({ decision }) => decision === copy.decision);
    const next = existing.findLast(({ taken }) => taken > copy.taken);
    return (
      next === undefined ||
      hasLostMost(next, copy) ||
      (copy.lostAt !== undefined && history.some((one) => one.snapshot === copy.snapshot && one.lostAt)) ||
      MEASURES.some(
        (measure) => peers.find((one) => peers.every((other) => measure(other) <= measure(one))) === copy,
      )
    );
  });
}

const MEASURES = (["bytes", "files"] as const).flatMap((key) => [
  (copy: Size) => copy[key],
  (copy: Size) => (copy.own ?? copy)[key],
]);

/** @param later newest first */
function findLossTime(copy: StoredCopy, later: readonly StoredCopy[]): string | undefined {
  const fullAt = later.find((one) => !hasShrunk(one, copy))?.taken ?? "";
  const since = later.filter(({ taken }) => taken > fullAt);
  const { lostAt = "" } = copy;
  if (lostAt > fullAt && since.some(({ taken }) => taken >= lostAt)) return lostAt;
  return since.findLast((one) => hasLostMost(one, copy))?.taken;
}

/**
 * The copy to restore after a loss that the owner may not know of. A tiny volume counts only if it is now empty or new.
 * @param history as in `selectFuller`
 */
export function findLastFull(history: readonly StoredCopy[]): StoredCopy | undefined {
  const [newest] = history;
  const lost = selectFuller(history).filter(
    (copy) =>
      copy !== newest &&
      copy.lostAt !== undefined &&
      copy.decision === undefined &&
      copy.isMissing !== true &&
      (!isTiny(copy) || newest?.bytes === 0 || newest?.disk !== copy.disk),
  );
  return lost.find((copy) => lost.every((other) => !hasLostMost(copy, other))) ?? lost.at(-1);
}
