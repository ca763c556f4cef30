/* What becomes of the folders that no Replica of the backup names: docs/concepts/decisions/restore-and-storage-systems.md. */
import type { ReplicaFolder } from "./longhorn-disks.ts";
import { describeFolders } from "./longhorn-folders.ts";
import type { LonghornObjects } from "./longhorn-objects.ts";
import { COPY, NEWER_BACKUP, type Risk } from "./risk.ts";

/** The objects of the backup, and those of the cluster's etcd. Undefined if they cannot be read. */
export type LonghornStates = Readonly<Record<"backup" | "live", LonghornObjects | undefined>>;

export const UNKNOWN_DELETION =
  "castle cannot read Longhorn's current settings. If the deletion of orphans was turned on after the backup, and Git or Helm applies that again, Longhorn deletes every folder that the restored volumes do not use. Turn it off there first.";

/** The current setting counts too, because Flux applies it again after the restore. Undefined if that is unknown. */
export function deletesOrphans({ backup, live }: LonghornStates): boolean | undefined {
  return backup?.deletesOrphans === true || live?.deletesOrphans;
}

/** The current objects name the newer volumes, also while their disks cannot be read. */
export function findNewerVolumeRisks(states: LonghornStates): readonly Risk[] {
  const { backup, live } = states;
  const newer = live?.volumes.filter(({ name }) => !hasVolume(backup, name)) ?? [];
  if (backup === undefined || newer.length === 0 || deletesOrphans(states) !== true) return [];
  const names = newer.map(({ claim, replicas, isV2 }) => {
    const folders = replicas.flatMap(({ spec }) => (isV2 || spec.nodeID === "" ? [] : { place: spec }));
    return folders.length === 0 ? claim : `${claim} (${describeFolders(folders)})`;
  });
  return [
    {
      message: `Longhorn is set to delete orphans, and would delete the volumes that the backup does not have: ${names.join(", ")}`,
      hint: `${NEWER_BACKUP}; or save them with ${COPY}`,
      otherwise: "let Longhorn delete them",
      effects: newer.map(({ claim, name }) => ({ kind: "lose-volume", claim, volume: name })),
    },
  ];
}

/** @param problems why disks are unread */
export function compareOrphans(
  states: LonghornStates,
  folders: readonly ReplicaFolder[],
  problems: readonly string[],
): { readonly risks: readonly Risk[]; readonly notes: readonly string[] } {
  const orphans = folders.filter(({ volume }) => !hasVolume(states.backup, volume));
  const deletes = deletesOrphans(states);
  if (deletes !== true) {
    const verb = deletes === undefined ? "treats" : "keeps";
    const note = `Longhorn ${verb} these replicas of volumes that the backup does not have as orphans: ${describeFolders(orphans)}.`;
    return { risks: [], notes: orphans.length > 0 ? [note] : [] };
  }
  const unclaimed = orphans.filter(({ volume }) => !hasVolume(states.live, volume));
  const risks: Risk[] = [];
  if (unclaimed.length > 0)
    risks.push({
      message: `Longhorn is set to delete orphans, and would delete these replicas of volumes that the backup does not have: ${describeFolders(unclaimed)}`,
      hint: `${NEWER_BACKUP}; or save them with ${COPY}`,
      otherwise: "let Longhorn delete them",
      effects: [...new Set(unclaimed.map(({ volume }) => volume))].map((volume) => ({
        kind: "lose-volume",
        claim: "unclaimed",
        volume,
      })),
    });
  if (problems.length > 0)
    risks.push({
      message: `Longhorn is set to delete orphans, and would delete folders that castle cannot read, which may be the only data of a volume that was created or has moved since the backup: ${problems.join("; ")}`,
      hint: "repair the node or its disk, and run the same command again",
      otherwise: "let Longhorn delete them",
      effects: [{ kind: "lose-unknown-volumes" }],
    });
  return { risks, notes: [] };
}

function hasVolume(objects: LonghornObjects | undefined, name: string): boolean {
  return objects?.volumes.some((volume) => volume.name === name) === true;
}
