import type { BackupVolumes, HeldVolume, SavedClaim } from "../../../../formats/backup/contents.ts";
import { ignoreFailure, isFailure } from "../../../../support/errors/failure.ts";
import type { Castle } from "../../../../spec/castle.ts";
import { listStorageNodes } from "../../../../spec/workload-nodes.ts";
import type { CastleRun } from "../../../infrastructure/castle-run.ts";
import type { Reader } from "../../files/origin.ts";
import { findDatabase, isExcluded } from "../selection.ts";
import { nameSaved } from "./definitions.ts";
import type { Copy } from "./volume-content.ts";

/** The copies up to one backup, newest first, and the claims as that backup has saved them. */
export interface Copies {
  readonly copies: readonly Copy[];
  readonly reader: Reader;
  readonly definitions: readonly SavedClaim[];
  /** The UID of the cluster that had the claims. */
  readonly cluster: string | undefined;
  readonly taken: string;
}

/** @param backup a name, a path, or an address; by default the newest. Undefined: there is none. @throws CastleError backup/… */
export type OpenCopies = (backup?: string) => Promise<Copies | undefined>;

/**
 * Opens the backup for which a plan or a hold has recorded this snapshot. If that fails, for example because retention has deleted
 * its file since, the newest backup may still reach the snapshot. @throws CastleError backup/…
 */
export function openForSnapshot(
  open: OpenCopies,
  backup: string | undefined,
  snapshot: string | undefined,
): Promise<Copies | undefined> {
  return open(backup).catch(async (error: unknown) => {
    if (snapshot === undefined || !isFailure(error)) throw error;
    const newest = await open().catch(ignoreFailure);
    if (newest?.copies.some((one) => one.snapshot === snapshot) === true) return newest;
    throw error;
  });
}

/** The path or address of the backup that took this copy. Its file may have expired. */
export function locateBackup({ repository, backup }: Copy): string {
  return `${repository.storage.description}/${backup}`;
}

/** A base backup serves every claim of its database, also one that was created later. */
export function findCopy<T extends HeldVolume>(copies: readonly T[], saved: SavedClaim): T | undefined {
  const database = findDatabase(saved.claim.metadata);
  return copies.find(({ claim, source }) =>
    source?.method === "base-backup" ? claim.replace(/-\d+$/, "") === database : claim === nameSaved(saved),
  );
}

/** The claims that a backup has read through temporary movers, or has failed to read. */
export function listClaimsOf({ held, missing }: Pick<BackupVolumes, "held" | "missing">): readonly string[] {
  return [
    ...held.flatMap(({ claim, source, covers = [] }) => (source === undefined ? [] : [claim, ...covers])),
    ...missing.flatMap(({ claim, storageClass }) => (storageClass === undefined ? [] : (claim ?? []))),
  ];
}

export function isDeselected({ backup }: Pick<Castle, "backup">, saved: SavedClaim): boolean {
  return isExcluded(
    { claim: nameSaved(saved), storageClass: saved.claim.spec.storageClassName ?? "" },
    backup.volumes,
  );
}

/** Whether the cluster has data disks, or has needed the repository for volumes before: its key is created on first use. */
export async function backsUpVolumes({
  castle,
  store,
}: Pick<CastleRun, "castle" | "store">): Promise<boolean> {
  return listStorageNodes(castle).length > 0 || (await store.get("volumes-key")) !== undefined;
}
