/* Makes the objects of one Longhorn volume match its folders: docs/concepts/decisions/restore-and-storage-systems.md. */
import { type LonghornDisk, listPaths, type ReplicaFolder } from "./longhorn-disks.ts";
import { describeFolders, isNamed, isSamePath, type SortedFolders } from "./longhorn-folders.ts";
import { isHealthy, type LonghornObjects, type LonghornVolume, type Replica } from "./longhorn-objects.ts";
import type { ObjectEdit } from "./stored-objects.ts";

export interface VolumeRepair {
  /** `faulted`: its data may exist, but castle has found no folder to start it from. */
  readonly outcome: "kept" | "empty" | "faulted";
  readonly edits: readonly ObjectEdit[];
  readonly notes: readonly string[];
  /** The folders that the owner may still need, and that Longhorn may take for orphans. */
  readonly spared: readonly ReplicaFolder[];
}

const LUKS_HEADER_BYTES = 16 * 1024 ** 2;

const STOPPED = { "spec.desireState": "stopped", status: { currentState: "stopped" } };
const NOWHERE = { nodeID: "", diskID: "", diskPath: "", dataDirectoryName: "" };

export function repairVolume(
  volume: LonghornVolume,
  folders: SortedFolders,
  objects: LonghornObjects,
  disks: readonly LonghornDisk[],
): VolumeRepair {
  const { claim, replicas } = volume;
  const { current, recent } = folders;
  const newest = current.find((folder) => hasDisk(objects, folder)) ?? current[0];
  // Longhorn deletes a replica that is not active.
  const active = replicas.filter(({ spec }) => spec.active);
  if (newest === undefined || active.length === 0) return repairWithoutFolder(volume, folders, disks);
  const kept = replicas.filter((one) => isHealthy(one) && current.some((folder) => isNamed(folder, one)));
  const revived = kept.length > 0 ? undefined : (active.find((one) => isNamed(newest, one)) ?? active[0]);
  const used = revived ? [newest] : current.filter((folder) => kept.some((one) => isNamed(folder, one)));
  const lacksDisk = revived !== undefined && !hasDisk(objects, newest);
  const spared = lacksDisk
    ? recent.filter((folder) => folder !== newest)
    : [...folders.doubtful, ...folders.recreated];
  const failed = replicas.filter((one) => !kept.includes(one) && one !== revived);
  const edits = failReplicas(
    volume,
    failed,
    (one) => !isRead(disks, one) || [...used, ...spared].some((folder) => isNamed(folder, one)),
  );
  const notes: string[] = [];
  if (revived !== undefined) {
    const healthyAt = new Date(1000 * newest.modified).toISOString();
    edits.push(...editReplicas(volume, [revived], moveTo(newest.place, healthyAt)));
    const { diskPath, nodeID } = newest.place;
    notes.push(
      lacksDisk
        ? `The data of ${claim} is in ${describeFolders(used)}, on a disk that the backup lacks. The volume starts only after you add the disk ${diskPath} to Longhorn's node ${nodeID}, with exactly that path.`
        : `None of the backup's Longhorn replicas of ${claim} is current. The volume starts from ${describeFolders(used)}.`,
    );
  } else if (failed.some(isHealthy)) {
    const nodes = failed.filter(isHealthy).map(({ spec }) => spec.nodeID);
    notes.push(
      `The backup's Longhorn replicas of ${claim} on ${nodes.join(", ")} are gone, outdated or unread. Longhorn rebuilds them from ${kept.map(({ spec }) => spec.nodeID).join(", ")}.`,
    );
  }
  // Open replicas stop at different writes when the nodes restart. Longhorn knows that only of volumes that were attached.
  if (used.length > 1 && used.some(({ meta, modified }) => meta?.Dirty || modified !== used[0]?.modified))
    edits.push(
      ...editAll(volume.engines, { "spec.salvageRequested": true, "status.salvageExecuted": false }),
    );
  const size = (newest.meta?.Size ?? 0) - (newest.meta?.Encrypted === true ? LUKS_HEADER_BYTES : 0);
  if (size > volume.size) {
    edits.push(...editSize(volume, String(size)));
    notes.push(`The Longhorn volume of ${claim} was expanded since the backup, and keeps its size.`);
  }
  return { outcome: "kept", edits, notes, spared };
}

function repairWithoutFolder(
  volume: LonghornVolume,
  { recent, leftOver }: SortedFolders,
  disks: readonly LonghornDisk[],
): VolumeRepair {
  const { claim, replicas } = volume;
  const hasUnreadDisks = disks.some(({ problem }) => problem !== undefined);
  if (hasUnreadDisks || recent.length > 0) {
    const note = hasUnreadDisks
      ? `The Longhorn volume of ${claim} stays faulted, so that it does not start empty. Once all nodes respond and all disks are mounted, restore the same backup again.`
      : `The Longhorn volume of ${claim} stays faulted, because castle can use none of its folders: ${describeFolders(recent)}.`;
    const spared = [...recent, ...leftOver].filter(
      (folder) => !replicas.some((one) => one.spec.active && isNamed(folder, one)),
    );
    const edits = failReplicas(volume, replicas, ({ spec }) => !spec.active);
    return { outcome: "faulted", edits, notes: [note], spared };
  }
  const isUnused = replicas.every(({ spec }) => spec.healthyAt === "" && spec.failedAt === "");
  return {
    outcome: isUnused ? "kept" : "empty",
    edits: editReplicas(volume, replicas, moveTo(NOWHERE, "")),
    notes: [],
    spared: leftOver,
  };
}

/** Whether the restored Node has the disk of this folder. Otherwise its replica does not start. */
function hasDisk({ nodes, defaultPath }: LonghornObjects, { place }: ReplicaFolder): boolean {
  const own = nodes.filter(({ metadata }) => metadata.name === place.nodeID);
  const paths = own.length > 0 ? listPaths(own) : [defaultPath];
  return paths.some((path) => path !== undefined && isSamePath(path, place.diskPath));
}

function isRead(disks: readonly LonghornDisk[], { spec }: Replica): boolean {
  return disks.some(
    ({ node, path, problem }) =>
      node === spec.nodeID && isSamePath(path, spec.diskPath) && problem === undefined,
  );
}

/**
 * Without `healthyAt`, Longhorn neither starts nor salvages a replica. With `lastHealthyAt`, it leaves its folder alone
 * until another replica is healthy. Then it overwrites or deletes that folder.
 * @param isDetached whether the Replica must stop naming its folder, so that the folder stays
 */
function failReplicas(
  volume: LonghornVolume,
  replicas: readonly Replica[],
  isDetached: (replica: Replica) => boolean,
): ObjectEdit[] {
  const now = new Date().toISOString();
  return replicas.flatMap((replica) =>
    editReplicas(volume, [replica], {
      ...(isDetached(replica) ? moveTo(NOWHERE, "") : STOPPED),
      "spec.healthyAt": "",
      "spec.lastHealthyAt": replica.spec.lastHealthyAt || now,
      "spec.failedAt": now,
    }),
  );
}

function moveTo(where: ReplicaFolder["place"], healthyAt: string): ObjectEdit[1] {
  const spec = {
    ...where,
    healthyAt,
    lastHealthyAt: healthyAt,
    failedAt: "",
    lastFailedAt: "",
    rebuildRetryCount: 0,
  };
  return {
    ...STOPPED,
    ...Object.fromEntries(Object.entries(spec).map(([name, value]) => [`spec.${name}`, value])),
    "metadata.labels.longhornnode": where.nodeID,
    "metadata.labels.longhorndiskuuid": where.diskID,
  };
}

/** A replica that the engine's former status calls healthy would get its `healthyAt` back. An empty map would fail them all. */
function editReplicas(
  { engines }: LonghornVolume,
  replicas: readonly Replica[],
  fields: ObjectEdit[1],
): ObjectEdit[] {
  if (replicas.length === 0) return [];
  const keys = replicas.map(({ key }) => key);
  return [...editAll(keys, fields), ...editAll(engines, { "status.replicaModeMap": null })];
}

/** The engine refuses replicas of another size. */
function editSize({ key, replicas, engines }: LonghornVolume, size: string): readonly ObjectEdit[] {
  return [
    [key, { "spec.size": size }],
    ...editAll([...replicas.map((one) => one.key), ...engines], { "spec.volumeSize": size }),
    ...editAll(engines, { "status.currentSize": size }),
  ];
}

function editAll(keys: readonly string[], fields: ObjectEdit[1]): readonly ObjectEdit[] {
  return keys.map((key) => [key, fields]);
}
