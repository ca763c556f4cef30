import { type LonghornDisk, listFolders } from "./longhorn-disks.ts";
import { describeFolders, type SortedFolders, sortFolders } from "./longhorn-folders.ts";
import { isHealthy, type LonghornObjects, type LonghornVolume } from "./longhorn-objects.ts";
import { compareOrphans, deletesOrphans, UNKNOWN_DELETION } from "./longhorn-orphans.ts";
import { repairVolume, type VolumeRepair } from "./longhorn-volume.ts";
import { COPY, NEWER_BACKUP, type Risk } from "./risk.ts";
import type { ObjectEdit } from "./stored-objects.ts";

type Repair = VolumeRepair & SortedFolders & { readonly claim: string };

export interface LonghornComparison {
  readonly edits: readonly (readonly [string, Readonly<Record<string, unknown>>])[];
  readonly notes: readonly string[];
  readonly risks: readonly Risk[];
  /** By claim: whether no disk has its data. */
  readonly isEmpty: ReadonlyMap<string, boolean>;
}

/** Compares the backup's volumes of the v1 data engine with the disks. */
export function compareLonghorn(
  objects: LonghornObjects,
  disks: readonly LonghornDisk[],
  live: LonghornObjects | undefined,
  { taken, isDateInDoubt }: { readonly taken: Date; readonly isDateInDoubt?: boolean },
): LonghornComparison {
  const states = { backup: objects, live };
  const deletes = deletesOrphans(states);
  const folders = listFolders(disks);
  const problems = [...new Set(disks.flatMap(({ problem }) => problem ?? []))];
  const repairs = objects.volumes
    .filter(({ isV2 }) => !isV2)
    .map((volume) => {
      const own = folders.filter((folder) => folder.volume === volume.name);
      const sorted = sortFolders(volume, own, objects.orphans, taken);
      return { claim: volume.claim, ...sorted, ...repairVolume(volume, sorted, objects, disks) };
    });
  const risks: Risk[] = [];
  if (problems.length > 0 && repairs.length > 0)
    risks.push({
      message: `castle cannot tell which Longhorn replicas of ${joinClaims(repairs)} have the last writes: ${problems.join("; ")}`,
      hint: "repair the node or its disk, and run the same command again; if a worker responds only once etcd is back, restore the same backup twice, first with --accept-data-loss",
      otherwise: `use only the replicas that castle can read${deletes === true ? ", and let Longhorn delete the others as orphans" : ""}`,
      effects: repairs.flatMap(({ claim, outcome }) =>
        outcome === "kept" ? { kind: "lose-volume-copy", claim } : [],
      ),
    });
  risks.push(...repairs.flatMap((repair) => findFolderRisks(repair, deletes === true)));
  for (const { claim, leftOver } of repairs.filter((one) => isDateInDoubt && one.leftOver.length > 0))
    risks.push({
      message: `A wrong clock may have dated the backup, so the last writes of ${claim} may be in folders that seem older: ${describeFolders(leftOver)}`,
      hint: `check this machine's clock; ${NEWER_BACKUP}; or save the data with ${COPY}`,
      otherwise: "leave these folders unused",
    });
  const notes = repairs.flatMap((repair) => [...repair.notes, ...describeUnused(repair)]);
  const orphans = compareOrphans(states, folders, problems);
  risks.push(...orphans.risks);
  notes.push(...orphans.notes);
  const hasUnused =
    problems.length + orphans.notes.length > 0 || repairs.some(({ spared }) => spared.length > 0);
  if (deletes === undefined && hasUnused) notes.push(UNKNOWN_DELETION);
  return {
    edits: [...repairs.flatMap(({ edits }) => edits), ...adoptNewDisks(objects, disks)],
    notes,
    risks,
    isEmpty: new Map(repairs.map(({ claim, outcome }) => [claim, outcome === "empty"])),
  };
}

function findFolderRisks({ claim, outcome, doubtful, spared }: Repair, deletes: boolean): readonly Risk[] {
  const effects = [{ kind: "lose-volume-copy", claim } as const];
  const risks: Risk[] = [];
  if (doubtful.length > 0)
    risks.push({
      message: `The last writes of ${claim} may be in ${describeFolders(doubtful)}. castle cannot use a folder whose volume.meta is damaged, whose rebuild has not finished, or that the backup lists as an orphan`,
      hint: `${NEWER_BACKUP}; or save the data with ${COPY}`,
      otherwise: outcome === "kept" ? "start the volume from an older replica" : "leave the volume faulted",
      effects: outcome === "kept" ? effects : [],
    });
  if (deletes && spared.length > 0)
    risks.push({
      message: `Longhorn is set to delete orphans, and would delete these folders, which may have data that ${claim} lacks: ${describeFolders(spared)}`,
      hint: `save them with ${COPY}`,
      otherwise: "let Longhorn delete them",
      effects,
    });
  return risks;
}

function describeUnused({ claim, leftOver, recreated }: Repair): readonly string[] {
  const groups = [
    [leftOver, "seem to have been outdated at the backup"],
    [recreated, "are newer, but seem to have been created empty"],
  ] as const;
  return groups.flatMap(([folders, reason]) =>
    folders.length > 0
      ? `castle does not use these folders of ${claim}, which ${reason}: ${describeFolders(folders)}.`
      : [],
  );
}

/**
 * Returns the risks for v2 volumes, and for volumes that Longhorn was filling at the time of the backup.
 * @param live the volumes in the cluster's etcd, if that can be read
 */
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
