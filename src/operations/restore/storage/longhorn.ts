import type { LonghornDisk } from "./longhorn-disks.ts";
import { isHealthy, type LonghornObjects, type LonghornVolume } from "./longhorn-objects.ts";
import { describeFolder, repairVolume } from "./longhorn-volume.ts";
import { NEWER_BACKUP, type Risk } from "./risk.ts";
import type { ObjectEdit } from "./stored-objects.ts";

export interface LonghornComparison {
  readonly edits: readonly ObjectEdit[];
  readonly notes: readonly string[];
  readonly risks: readonly Risk[];
  /** By claim: whether no disk has its data. */
  readonly isEmpty: ReadonlyMap<string, boolean>;
}

const AGAIN = "and run the same command again";

/** Compares the backup's volumes of the v1 data engine with the disks. */
export function compareLonghorn(
  objects: LonghornObjects,
  disks: readonly LonghornDisk[],
  live: readonly LonghornVolume[],
): LonghornComparison {
  const folders = disks.flatMap(({ content }) => content?.folders ?? []);
  const problems = [...new Set(disks.flatMap(({ problem }) => problem ?? []))];
  const repairs = objects.volumes
    .filter(({ isV2 }) => !isV2)
    .map((volume) => {
      const own = folders.filter((folder) => folder.volume === volume.name);
      return { claim: volume.claim, own, ...repairVolume(volume, own, problems.length > 0) };
    });
  const faulted = repairs.filter(({ outcome }) => outcome === "faulted");
  const risks: Risk[] = [];
  if (problems.length > 0 && repairs.length > 0)
    risks.push({
      message: `castle cannot tell which Longhorn replicas of ${joinClaims(repairs)} have the last writes: ${problems.join("; ")}`,
      hint: `repair the node or its disk, ${AGAIN}`,
      otherwise: `use only the replicas that castle can read${objects.deletesOrphans ? ", and let Longhorn delete the others as orphans" : ""}`,
      effects: repairs.flatMap(({ claim, outcome }) =>
        outcome === "kept" ? { kind: "lose-volume-copy", claim } : [],
      ),
    });
  const notes = repairs.flatMap((repair) => repair.notes);
  for (const { claim, own } of faulted)
    notes.push(
      own.length > 0 && problems.length === 0
        ? `The Longhorn volume of ${claim} stays faulted, because its only folders are incomplete: ${own.map(describeFolder).join(", ")}.`
        : `The Longhorn volume of ${claim} stays faulted, so that it does not start empty. Once all disks are mounted, run the restore again.`,
    );
  const newer = folders.filter((folder) => objects.volumes.every(({ name }) => name !== folder.volume));
  const places = newer.map(describeFolder).join(", ");
  if (newer.length > 0 && objects.deletesOrphans)
    risks.push({
      message: `Longhorn is set to delete orphans, and would delete these replicas of volumes that the backup does not have: ${places}`,
      hint: `${NEWER_BACKUP}; or save them with castle talosctl -- -n NODE copy PATH FOLDER`,
      otherwise: "let Longhorn delete them",
      effects: [...new Set(newer.map(({ volume }) => volume))].map((volume) => ({
        kind: "lose-volume",
        claim: live.find(({ name }) => name === volume)?.claim ?? "unclaimed",
        volume,
      })),
    });
  else if (newer.length > 0)
    notes.push(
      `Longhorn keeps these replicas of volumes that the backup does not have as orphans: ${places}.`,
    );
  return {
    edits: [...repairs.flatMap(({ edits }) => edits), ...adoptNewDisks(objects, disks)],
    notes,
    risks,
    isEmpty: new Map(repairs.map(({ claim, outcome }) => [claim, outcome === "empty"])),
  };
}

/** What the folders do not show. @param live the volumes in the cluster's etcd, if that can be read */
export function findVolumeRisks(
  volumes: readonly LonghornVolume[],
  live: readonly LonghornVolume[],
): readonly Risk[] {
  const changed = volumes.filter(
    (one) => one.isV2 && live.every((other) => describeLayout(other) !== describeLayout(one)),
  );
  const refilled = volumes.filter(
    (one) => one.isBeingFilled && live.find(({ name }) => name === one.name)?.isBeingFilled !== true,
  );
  const risks: Risk[] = [];
  if (changed.length > 0)
    risks.push({
      message: `The replicas of ${joinClaims(changed)} may have changed since the backup, and castle cannot read the disks of Longhorn's v2 data engine. Longhorn could prefer an empty replica to a full one`,
      hint: NEWER_BACKUP,
      otherwise: "restore their objects as they are",
    });
  if (refilled.length > 0)
    risks.push({
      message: `At the time of the backup, Longhorn was restoring or cloning ${joinClaims(refilled)}. It could resume that, and overwrite what was written since`,
      hint: NEWER_BACKUP,
      otherwise: "restore their objects as they are",
    });
  return risks;
}

function describeLayout({ name, size, replicas }: LonghornVolume): string {
  const healthy = replicas.filter(isHealthy).map(({ metadata }) => metadata.name);
  return [name, size, ...healthy.toSorted()].join();
}

export function joinClaims(volumes: readonly { readonly claim: string }[]): string {
  return volumes.map(({ claim }) => claim).join(", ");
}

/** Longhorn never uses a disk whose UUID differs from the recorded one, but adopts any if none is recorded. */
function adoptNewDisks({ nodes }: LonghornObjects, disks: readonly LonghornDisk[]): readonly ObjectEdit[] {
  return nodes.flatMap(({ key, metadata, spec, status: { diskStatus } }): ObjectEdit[] => {
    const replaced = Object.entries(diskStatus ?? {}).flatMap(([name, status]) => {
      const disk = disks.find(
        ({ node, path }) => node === metadata.name && path === spec.disks?.[name]?.path,
      );
      const isNew =
        disk !== undefined && disk.problem === undefined && disk.content?.uuid !== status.diskUUID;
      return isNew ? [[name, { ...status, diskUUID: "", conditions: [] }]] : [];
    });
    return replaced.length === 0
      ? []
      : [[key, { "status.diskStatus": { ...diskStatus, ...Object.fromEntries(replaced) } }]];
  });
}
