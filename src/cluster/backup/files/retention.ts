import type { BackupVolumes, HeldVolume } from "../../../formats/backup/contents.ts";
import { mergeCopies } from "./copies.ts";
import { hasShrunk, nameData, selectFuller } from "./data-loss.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isMisdated, isMisdatedCopy, measureAge, sortByDate } from "./order.ts";
import { isSameOrigin } from "./origin.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import { findLevel, isDescribed, isReplaced, type StoredBackup } from "./stored-backups.ts";
import { DAY_MS } from "../../../support/units.ts";

/** Which backups to keep. If neither field is set, all are kept. */
export interface Retention {
  /** The number of recent backups to keep. */
  readonly count?: number;
  /** Keep all backups up to this many days old. */
  readonly days?: number;
}

export function keepsAll({ count, days }: Retention): boolean {
  return count === undefined && days === undefined;
}

/**
 * Returns the backups that neither `count` nor `days` keeps. These never expire: the newest backup, the newest verified
 * one, the newest one that was verified in a temporary cluster, the newest whose applications started, and pinned ones.
 * Nor does the newest that was taken with the Kubernetes API: only such a backup has the definitions of the claims.
 * A save has only some volumes, so it takes no place among the newest: it expires with the backup before it.
 * @param backups of one cluster
 */
export function findExpired(
  backups: readonly StoredBackup[],
  retention: Retention,
  now: Date,
): readonly StoredBackup[] {
  if (keepsAll(retention)) return [];
  const { count, days } = retention;
  const newestFirst = sortByDate(backups);
  // A slow clock may have dated a backup too early, so all after the oldest young one are young.
  const lastYoung = newestFirst.findLastIndex(
    ({ name, taken }) => days !== undefined && measureAge(name, taken, now) <= days * DAY_MS,
  );
  const newestProved = newestFirst.find(({ proof }) => proof !== undefined);
  const newestStarted = newestFirst.find(({ proof }) => proof !== undefined && proof.level !== "data");
  const newestDrilled = newestFirst.find((backup) => findLevel(backup) === "apps");
  const newestWithApi = newestFirst.find(({ volumes }) => volumes?.withoutApi !== true && !volumes?.save);
  let seen = 0;
  return newestFirst.filter((backup, index) => {
    const newer = seen;
    if (backup.origin?.save === undefined) seen += 1;
    if (newer === 0 || [newestProved, newestStarted, newestDrilled, newestWithApi].includes(backup))
      return false;
    if (backup.origin?.isPinned === true) return false;
    const counted = count !== undefined && newer < count;
    return !counted && index > lastYoung;
  });
}

/** Whether this snapshot may be the last copy of its data, because no newer backup supersedes it. */
export function isLastCopy(copy: StoredCopy, backups: readonly StoredBackup[]): boolean {
  const newer = backups.flatMap(({ taken, volumes }) =>
    taken.toISOString() > copy.taken ? (volumes ?? []) : [],
  );
  return !isSuperseded(copy, newer);
}

/**
 * For each claim that `backup` lacks, for example because its node was off, returns the newest earlier snapshot. Leaves
 * out a snapshot that the owner has released, or that `backup` supersedes.
 */
export function findLeftBehind(
  copies: readonly StoredCopy[],
  backup: StoredBackup | undefined,
): readonly StoredCopy[] {
  const { volumes, taken } = backup ?? {};
  if (volumes === undefined || taken === undefined) return [];
  const held = new Set(volumes.held.flatMap(({ claim, covers = [] }) => [claim, ...covers]));
  const earlier = copies.filter((copy) => copy.taken < taken.toISOString() && !held.has(copy.claim));
  return earlier.filter(
    (copy) =>
      copy === earlier.find(({ claim }) => claim === copy.claim) &&
      copy.decision !== "released" &&
      !isSuperseded(copy, [volumes]),
  );
}

/**
 * A newer backup supersedes a snapshot if it has read the same disk, even if the claim was deleted from it. Another
 * disk counts only if the snapshot was restored to it: a claim that started empty on a new disk supersedes nothing. Nor
 * does a backup that could not read the claim, or that excludes it, as one from an outdated checkout may.
 */
function isSuperseded(volume: HeldVolume, newer: readonly BackupVolumes[]): boolean {
  const { claim, disk, snapshot } = volume;
  return newer.some(({ disks, foreign, held, missing, restored = [] }) => {
    const copy = held.find((one) => one.claim === claim);
    const gaps = [...missing, ...foreign.filter(({ excluded }) => excluded === true)];
    if (copy === undefined && gaps.some((gap) => (gap.claim ?? claim) === claim)) return false;
    // For other storage classes, `restored` is not trusted: earlier releases read it from an annotation on the claim,
    // which stays when the data is lost.
    const isRestored =
      copy?.source === undefined
        ? restored.includes(snapshot)
        : copy.restoredFrom === snapshot && !hasShrunk(copy, volume);
    return disks.includes(disk) || copy?.disk === disk || isRestored;
  });
}

export interface RetentionPlan {
  /** The names of the backups to delete. */
  readonly removed: readonly string[];
  /** The snapshots that stay when their backups expire. */
  readonly kept: readonly StoredCopy[];
  /** The snapshots that need a record in NAME.kept. */
  readonly records: readonly StoredCopy[];
  /** The writer's other snapshots. Their records are deleted. */
  readonly dropped: readonly StoredCopy[];
  /** The IDs of the dropped snapshots whose backups do not stay. They can be deleted from the repository. */
  readonly expired: readonly string[];
  readonly unjudged: readonly StoredBackup[];
}

/**
 * Decides which backups and snapshots to delete. Backups from another origin, with unknown origin or volumes, or
 * misdated are never deleted, and are returned as `unjudged`.
 * @param copies from `listCopies`
 */
export function planRetention(
  backups: readonly StoredBackup[],
  { writer, retention, now }: { readonly writer: Origin; readonly retention: Retention; readonly now: Date },
  copies = mergeCopies(backups),
): RetentionPlan {
  const judged = backups.filter(
    (backup) =>
      isDescribed(backup) && isSameOrigin(backup.origin, writer) && !isMisdated(backup, backups, now),
  );
  const unjudged = backups.filter((backup) => !judged.includes(backup));
  const own = copies.filter(
    (copy) =>
      isSameOrigin(copy.origin, writer) &&
      !isMisdatedCopy(copy, judged, now) &&
      unjudged.every(({ name }) => name !== copy.backup),
  );
  const { last, fuller } = selectKept(
    own,
    judged.filter((one) => !isReplaced(one)),
  );
  const kept = own.flatMap((copy) => fuller.get(copy.snapshot) ?? (last.has(copy) ? copy : []));
  const removed = findExpired(judged, retention, now).map(({ name }) => name);
  const staying = new Set(judged.map(({ name }) => name).filter((name) => !removed.includes(name)));
  // A snapshot from before a data loss has a record even while its backup stays, because that holds the time of the loss.
  const records = own.flatMap((copy) => {
    const isNeeded =
      staying.has(copy.backup) || copy.isRenamed === true
        ? (copy.decision ?? copy.awaitedBy) !== undefined
        : last.has(copy);
    return fuller.get(copy.snapshot) ?? (isNeeded ? copy : []);
  });
  const recorded = new Set(records.map(({ snapshot }) => snapshot));
  const dropped = own.filter(({ snapshot }) => !recorded.has(snapshot));
  const expired = dropped.filter(({ backup }) => !staying.has(backup)).map(({ snapshot }) => snapshot);
  return { removed, kept, records, dropped, expired, unjudged };
}

/**
 * Selects the snapshots that outlive their backups.
 * @returns `last`: those that no newer backup supersedes, or that an unfinished restore needs. `fuller`, by ID: those
 *   with data that the claim has lost since, such as 2,000 photos if it now has 3
 */
function selectKept(copies: readonly StoredCopy[], backups: readonly StoredBackup[]) {
  const gone = new Set(copies.flatMap(({ isMissing, snapshot }) => (isMissing === true ? snapshot : [])));
  // A snapshot that is missing from the repository must not supersede an older one.
  const lists = backups.flatMap(({ taken, volumes }) => {
    if (volumes === undefined) return [];
    const held = volumes.held.filter(({ snapshot }) => !gone.has(snapshot));
    const lost = volumes.held.filter((one) => !held.includes(one)).map((one) => ({ ...one, reason: "" }));
    return { ...volumes, held, missing: [...volumes.missing, ...lost], taken: taken.toISOString() };
  });
  const names = new Set(backups.map(({ name }) => name));
  const newest = sortByDate(backups)[0]?.name;
  const separate = copies.filter(({ backup, snapshot }) => !names.has(backup) && !gone.has(snapshot));
  const isLast = (copy: StoredCopy) => {
    const isNewer = ({ taken }: { readonly taken: string }) => taken > copy.taken;
    if (copy.backup === newest || copy.decision === "released") return false;
    if (copy.awaitedBy !== undefined) return true;
    const isSame = (other: StoredCopy) => other.claim === copy.claim && other.disk === copy.disk;
    if (!names.has(copy.backup) && separate.filter(isNewer).some(isSame)) return false;
    return !isSuperseded(copy, lists.filter(isNewer));
  };
  const fuller = [...new Set(copies.map(nameData))].flatMap((name) =>
    selectFuller(copies.filter((copy) => nameData(copy) === name)),
  );
  return { last: new Set(copies.filter(isLast)), fuller: new Map(fuller.map((one) => [one.snapshot, one])) };
}
