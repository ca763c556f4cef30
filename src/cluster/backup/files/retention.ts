import type { BackupVolumes, HeldVolume } from "./contents.ts";
import { mergeCopies } from "./copies.ts";
import { hasShrunk, nameData, selectFuller } from "./data-loss.ts";
import type { StoredCopy } from "./kept-copies.ts";
import { isSameOrigin, type Origin } from "./origin.ts";
import { isDescribed, type StoredBackup } from "./stored-backups.ts";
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
 * The backups that no rule keeps. The newest backup and the newest verified one never expire, so a cluster always has a
 * backup that is known to be restorable. Nor do pinned ones, or the newest one that a cluster was started from.
 * @param backups of one castle
 */
export function findExpired(
  backups: readonly StoredBackup[],
  retention: Retention,
  now: Date,
): readonly StoredBackup[] {
  if (keepsAll(retention)) return [];
  const { count, days } = retention;
  const newestFirst = backups.toSorted((one, other) => other.taken.getTime() - one.taken.getTime());
  const newestProved = newestFirst.find(({ proof }) => proof !== undefined);
  const newestStarted = newestFirst.find(({ proof }) => proof !== undefined && proof.level !== "data");
  return newestFirst.filter((backup, index) => {
    if (index === 0 || backup === newestProved || backup === newestStarted) return false;
    if (backup.origin?.isPinned === true) return false;
    const counted = count !== undefined && index < count;
    const young = days !== undefined && now.getTime() - backup.taken.getTime() <= days * DAY_MS;
    return !counted && !young;
  });
}

/**
 * Whether this may be the last copy of its data: no newer backup has read the claim from the same disk, or has found
 * it gone from it. Another disk counts only if this copy was restored to it, because the claim may have started empty.
 * A backup that may lack the claim does not count, because the claim may have moved to a node that failed. Nor does
 * one that excludes it, which an outdated checkout may have taken.
 */
export function isLastCopy(copy: StoredCopy, backups: readonly StoredBackup[]): boolean {
  const newer = backups.flatMap(({ taken, volumes }) =>
    taken.toISOString() > copy.taken ? (volumes ?? []) : [],
  );
  return !isSuperseded(copy, newer);
}

/** The newest earlier copy of each claim that this backup lacks, and has not found deleted from its disk. */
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

function isSuperseded(volume: HeldVolume, newer: readonly BackupVolumes[]): boolean {
  const { claim, disk, snapshot } = volume;
  return newer.some(({ disks, foreign, held, missing, restored = [] }) => {
    const copy = held.find((one) => one.claim === claim);
    const gaps = [...missing, ...foreign.filter(({ excluded }) => excluded === true)];
    if (copy === undefined && gaps.some((gap) => (gap.claim ?? claim) === claim)) return false;
    // For other classes, earlier releases took `restored` from an annotation, which outlives the data.
    const isRestored =
      copy?.source === undefined
        ? restored.includes(snapshot)
        : copy.restoredFrom === snapshot && !hasShrunk(copy, volume);
    return disks.includes(disk) || copy?.disk === disk || isRestored;
  });
}

/** Clocks differ by this much without anything being wrong. */
const CLOCK_TOLERANCE_MS = 15 * 60 * 1000;

/** Such a backup would stay the newest one, and hide all that are taken until its date. */
export function isFromFuture({ taken }: Pick<StoredBackup, "taken">, now: Date): boolean {
  return taken.getTime() - now.getTime() > CLOCK_TOLERANCE_MS;
}

export interface RetentionPlan {
  /** The names of the backups to delete. */
  readonly removed: readonly string[];
  /** The snapshots that stay when their backups expire. */
  readonly kept: readonly StoredCopy[];
  /** The names of expired backups that stay, because an earlier release would delete a kept snapshot without them. */
  readonly keptWhole: readonly string[];
  /** What NAME.kept has to list. */
  readonly records: readonly StoredCopy[];
  /** The writer's other copies. */
  readonly dropped: readonly StoredCopy[];
  /** The IDs of those that have no backup afterward. */
  readonly expired: readonly string[];
  readonly unjudged: readonly StoredBackup[];
}

/**
 * Applies the rules only to backups that this writer is known to have written, and whose volumes are known.
 * @param copies from `listCopies`
 */
export function planRetention(
  backups: readonly StoredBackup[],
  { writer, retention, now }: { readonly writer: Origin; readonly retention: Retention; readonly now: Date },
  copies = mergeCopies(backups),
): RetentionPlan {
  const judged = backups.filter(
    (backup) => isDescribed(backup) && isSameOrigin(backup.origin, writer) && !isFromFuture(backup, now),
  );
  const unjudged = backups.filter((backup) => !judged.includes(backup));
  const own = copies.filter(
    ({ origin, backup }) => isSameOrigin(origin, writer) && unjudged.every(({ name }) => name !== backup),
  );
  const { last, fuller } = selectKept(own, judged);
  const kept = own.flatMap((copy) => fuller.get(copy.snapshot) ?? (last.has(copy) ? copy : []));
  const due = findExpired(judged, retention, now).map(({ name }) => name);
  const keptWhole = due.filter((name) => kept.some((copy) => copy.backup === name && !copy.separable));
  const removed = due.filter((name) => !keptWhole.includes(name));
  const staying = new Set(judged.map(({ name }) => name).filter((name) => !removed.includes(name)));
  // A fuller copy is recorded at once, because an earlier release may delete its backup.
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
  return { removed, kept, keptWhole, records, dropped, expired, unjudged };
}

/** The last copies from each disk with those that a restore awaits, and those with data that the claim has lost since, by snapshot. */
function selectKept(copies: readonly StoredCopy[], backups: readonly StoredBackup[]) {
  const gone = new Set(copies.flatMap(({ isMissing, snapshot }) => (isMissing === true ? snapshot : [])));
  // A snapshot that is gone replaces nothing.
  const lists = backups.flatMap(({ taken, volumes }) => {
    if (volumes === undefined) return [];
    const held = volumes.held.filter(({ snapshot }) => !gone.has(snapshot));
    const lost = volumes.held.filter((one) => !held.includes(one)).map((one) => ({ ...one, reason: "" }));
    return { ...volumes, held, missing: [...volumes.missing, ...lost], taken: taken.toISOString() };
  });
  const names = new Set(backups.map(({ name }) => name));
  const newest = backups.toSorted((one, other) => other.taken.getTime() - one.taken.getTime())[0]?.name;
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
