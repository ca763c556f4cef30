/* Makes the objects of one Longhorn volume match its folders: docs/decisions/restore-and-storage-systems.md. */
import { posix } from "node:path";
import type { ReplicaFolder } from "./longhorn-disks.ts";
import { isHealthy, type LonghornVolume, type Replica } from "./longhorn-objects.ts";
import type { ObjectEdit } from "./stored-objects.ts";

export interface VolumeRepair {
  /** `faulted`: its data may exist, but castle has found no folder to start it from. */
  readonly outcome: "kept" | "empty" | "faulted";
  readonly edits: readonly ObjectEdit[];
  readonly notes: readonly string[];
}

/** As in Longhorn's salvage. */
const SAME_WRITE_SECONDS = 5;
const LUKS_HEADER_BYTES = 16 * 1024 ** 2;
/** A failure time that no salvage takes for one of the last. */
const LONG_AGO = "1970-01-01T00:00:00Z";

const STOPPED = { "spec.desireState": "stopped", status: { currentState: "stopped" } };
/** Without `healthyAt`, Longhorn neither starts nor salvages it. It rebuilds it from another one. */
const FAILED = { ...STOPPED, "spec.healthyAt": "", "spec.failedAt": LONG_AGO };
const NOWHERE = { nodeID: "", diskID: "", diskPath: "", dataDirectoryName: "" };

/** @param hasUnreadDisks further folders may exist */
export function repairVolume(
  volume: LonghornVolume,
  folders: readonly ReplicaFolder[],
  hasUnreadDisks: boolean,
): VolumeRepair {
  const { claim, replicas } = volume;
  const current = selectCurrent(volume, folders);
  const [newest] = current;
  const [spare] = replicas.toSorted((one, other) => Number(other.spec.active) - Number(one.spec.active));
  if (newest === undefined || spare === undefined) {
    if (hasUnreadDisks || folders.length > 0)
      return { outcome: "faulted", edits: editReplicas(volume, replicas, FAILED), notes: [] };
    const isUnused = replicas.every(({ spec }) => spec.healthyAt === "" && spec.failedAt === "");
    return {
      outcome: isUnused ? "kept" : "empty",
      edits: editReplicas(volume, replicas, moveTo(NOWHERE, "")),
      notes: [],
    };
  }
  const kept = replicas.filter((one) => isHealthy(one) && current.some((folder) => isNamed(folder, one)));
  const revived = kept.length > 0 ? undefined : (replicas.find((one) => isNamed(newest, one)) ?? spare);
  const failed = replicas.filter((one) => !kept.includes(one) && one !== revived);
  const edits = editReplicas(volume, failed, FAILED);
  const notes: string[] = [];
  if (revived !== undefined) {
    edits.push(
      ...editReplicas(
        volume,
        [revived],
        moveTo(newest.place, new Date(1000 * newest.modified).toISOString()),
      ),
    );
    notes.push(
      `None of the backup's Longhorn replicas of ${claim} is current. It keeps its data from ${describeFolder(newest)}.`,
    );
  } else if (failed.some(isHealthy)) {
    const nodes = failed.filter(isHealthy).map(({ spec }) => spec.nodeID);
    notes.push(
      `The backup's Longhorn replicas of ${claim} on ${nodes.join(", ")} are gone, outdated or unread. Longhorn rebuilds them from ${kept.map(({ spec }) => spec.nodeID).join(", ")}.`,
    );
  }
  // Open replicas stop at different writes when the nodes restart. Longhorn knows that only of volumes that were attached.
  if (kept.length > 1 && current.some(({ meta }) => meta?.Dirty))
    edits.push(
      ...editAll(volume.engines, { "spec.salvageRequested": true, "status.salvageExecuted": false }),
    );
  const size = (newest.meta?.Size ?? 0) - (newest.meta?.Encrypted === true ? LUKS_HEADER_BYTES : 0);
  if (size > volume.size) {
    edits.push(...editSize(volume, String(size)));
    notes.push(`The Longhorn volume of ${claim} was expanded since the backup, and keeps its size.`);
  }
  return { outcome: "kept", edits, notes };
}

export function describeFolder({ place: { diskPath, dataDirectoryName, nodeID } }: ReplicaFolder): string {
  return `${posix.join(diskPath, "replicas", dataDirectoryName)} on ${nodeID}`;
}

function isNamed({ place }: ReplicaFolder, { spec }: Replica): boolean {
  return (
    place.nodeID === spec.nodeID &&
    place.dataDirectoryName === spec.dataDirectoryName &&
    posix.resolve(place.diskPath) === posix.resolve(spec.diskPath)
  );
}

/**
 * The folders with the last write, newest first. A folder that Longhorn has only created is empty, and yet the newest.
 * So those with a snapshot, which every rebuild leaves, go first, and then those that had the data at the backup.
 */
function selectCurrent(
  { replicas }: LonghornVolume,
  folders: readonly ReplicaFolder[],
): readonly ReplicaFolder[] {
  const complete = folders.filter(({ meta }) => meta !== undefined && !meta.Rebuilding && meta.Error === "");
  const candidates = [
    complete.filter(({ meta }) => meta?.Parent !== ""),
    complete.filter((folder) => replicas.some((one) => one.spec.healthyAt !== "" && isNamed(folder, one))),
    complete,
  ].find(({ length }) => length > 0);
  const sorted = candidates?.toSorted((one, other) => other.modified - one.modified) ?? [];
  return sorted.filter(({ modified }) => modified + SAME_WRITE_SECONDS >= (sorted[0]?.modified ?? 0));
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
