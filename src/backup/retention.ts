import type { HeldVolume } from "./contents.ts";
import { isSameOrigin, type Origin } from "./origin.ts";
import { isDescribed, type StoredBackup } from "./stored-backups.ts";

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

const DAY_MS = 24 * 60 * 60 * 1000;

/**
 * The backups that no rule keeps. The newest backup and the newest verified one never expire, so a cluster always has a
 * backup that is known to be restorable. Nor does the newest one that a cluster was started from.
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
    const counted = count !== undefined && index < count;
    const young = days !== undefined && now.getTime() - backup.taken.getTime() <= days * DAY_MS;
    return !counted && !young;
  });
}

/**
 * The claims of which this backup may hold the last copy: no newer backup has read them from the same disk, or has found
 * them gone from it. Another disk counts only if this copy was restored to it, because the claim may have started empty.
 * A backup that may lack the claim does not count, because the claim may have moved to a node that failed. Nor does
 * one that excludes it, which an outdated checkout may have taken.
 */
export function findLastCopies(
  { taken, volumes }: StoredBackup,
  backups: readonly StoredBackup[],
): readonly string[] {
  const newer = backups.flatMap((other) => (other.taken > taken ? (other.volumes ?? []) : []));
  const isSuperseded = ({ claim, disk, snapshot }: HeldVolume) =>
    newer.some(({ disks, foreign, held, missing, restored = [] }) => {
      const copy = held.find((one) => one.claim === claim);
      const gaps = [...missing, ...foreign.filter(({ excluded }) => excluded === true)];
      if (copy === undefined && gaps.some((gap) => (gap.claim ?? claim) === claim)) return false;
      return disks.includes(disk) || copy?.disk === disk || restored.includes(snapshot);
    });
  return (volumes?.held ?? []).filter((volume) => !isSuperseded(volume)).map(({ claim }) => claim);
}

/** Clocks differ by this much without anything being wrong. */
const CLOCK_TOLERANCE_MS = 15 * 60 * 1000;

/** Such a backup would stay the newest one, and hide all that are taken until its date. */
export function isFromFuture({ taken }: Pick<StoredBackup, "taken">, now: Date): boolean {
  return taken.getTime() - now.getTime() > CLOCK_TOLERANCE_MS;
}

/** Applies the rules only to backups that this writer is known to have written, and whose volumes are known. */
export function planRetention(
  backups: readonly StoredBackup[],
  writer: Origin,
  retention: Retention,
  now: Date,
) {
  const judged = backups.filter(
    (backup) => isDescribed(backup) && isSameOrigin(backup.origin, writer) && !isFromFuture(backup, now),
  );
  const expired = findExpired(judged, retention, now).map((backup) => ({
    ...backup,
    claims: findLastCopies(backup, judged),
  }));
  return {
    removed: expired.filter(({ claims }) => claims.length === 0).map(({ name }) => name),
    lastCopies: expired.filter(({ claims }) => claims.length > 0),
    unjudged: backups.filter((backup) => !judged.includes(backup)),
  };
}
