/* Which folders of a Longhorn volume have its data: docs/concepts/decisions/restore-and-storage-systems.md. */
import { posix } from "node:path";
import type { ReplicaFolder } from "./longhorn-disks.ts";
import { isHealthy, type LonghornObjects, type LonghornVolume, type Replica } from "./longhorn-objects.ts";

/** Folders whose last writes are this close count as equally new, as in Longhorn's salvage. */
const SAME_WRITE_SECONDS = 5;

export interface SortedFolders {
  /** Those with the last write, newest first. */
  readonly current: readonly ReplicaFolder[];
  /** They are newer than the current ones, but castle cannot use them. */
  readonly doubtful: readonly ReplicaFolder[];
  /** They are newer too, but look like folders that Longhorn has only created. */
  readonly recreated: readonly ReplicaFolder[];
  /** They were outdated at the backup, and have not changed since. */
  readonly leftOver: readonly ReplicaFolder[];
  /** All but those that are left over. */
  readonly recent: readonly ReplicaFolder[];
}

export function sortFolders(
  { replicas }: LonghornVolume,
  folders: readonly ReplicaFolder[],
  orphans: LonghornObjects["orphans"],
  taken: Date,
): SortedFolders {
  const isOrphan = ({ place }: ReplicaFolder) =>
    orphans.some(
      ({ spec }) => spec.nodeID === place.nodeID && spec.parameters?.DataName === place.dataDirectoryName,
    );
  // A rebuild that was running at the backup finishes without a further write to the head file.
  const leftOver = folders.filter(
    (folder) =>
      folder.modified < Math.floor(taken.getTime() / 1000) &&
      (replicas.some(isHealthy) || isOrphan(folder)) &&
      !replicas.some((one) => one.spec.failedAt === "" && isNamed(folder, one)),
  );
  const recent = folders.filter((folder) => !leftOver.includes(folder));
  // Longhorn writes a lost volume.meta again, and resets the Rebuilding flag of a sole replica.
  const isSole = (folder: ReplicaFolder) =>
    recent.length === 1 && replicas.every((one) => isHealthy(one) && isNamed(folder, one));
  // Longhorn deletes the folder of an Orphan as soon as a Replica names it.
  const usable = recent.filter((folder) => {
    const { meta, modified } = folder;
    return (
      modified > 0 && !meta?.Error && !isOrphan(folder) && (meta?.Rebuilding === false || isSole(folder))
    );
  });
  const current = selectCurrent(replicas, usable);
  const last = current[0]?.modified ?? 0;
  const newer = recent.filter(({ firstModified }) => firstModified > last + SAME_WRITE_SECONDS);
  return {
    current,
    doubtful: newer.filter((folder) => !usable.includes(folder)),
    recreated: newer.filter((folder) => usable.includes(folder)),
    leftOver,
    recent,
  };
}

/**
 * Returns the folders with the last write. One that Longhorn has just created is the newest but empty, so folders with
 * a snapshot, which every rebuild leaves, are preferred, and then those that had the data at the backup.
 */
function selectCurrent(
  replicas: readonly Replica[],
  usable: readonly ReplicaFolder[],
): readonly ReplicaFolder[] {
  const candidates =
    [
      usable.filter(({ meta }) => meta?.Parent !== ""),
      usable.filter((folder) => replicas.some((one) => one.spec.healthyAt !== "" && isNamed(folder, one))),
    ].find(({ length }) => length > 0) ?? usable;
  const last = Math.max(...candidates.map(({ firstModified }) => firstModified));
  return candidates
    .filter(
      ({ modified, firstModified }) => modified !== firstModified || modified + SAME_WRITE_SECONDS >= last,
    )
    .toSorted((one, other) => other.modified - one.modified);
}

export function isNamed({ place }: ReplicaFolder, { spec }: Replica): boolean {
  return (
    place.nodeID === spec.nodeID &&
    place.dataDirectoryName === spec.dataDirectoryName &&
    isSamePath(place.diskPath, spec.diskPath)
  );
}

export function isSamePath(one: string, other: string): boolean {
  return posix.resolve(one) === posix.resolve(other);
}

export function describeFolders(
  folders: readonly { readonly place: Omit<ReplicaFolder["place"], "diskID"> }[],
): string {
  return folders
    .map(
      ({ place }) => `${posix.join(place.diskPath, "replicas", place.dataDirectoryName)} on ${place.nodeID}`,
    )
    .join(", ");
}
