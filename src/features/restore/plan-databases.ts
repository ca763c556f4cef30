import type { BackupContents, HeldVolume } from "../../formats/backup/contents.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { nameSaved } from "../../cluster/backup/volumes/claims/definitions.ts";
import {
  describeArchive,
  findOwnArchive,
  readArchives,
} from "../../cluster/backup/volumes/claims/wal-archive.ts";
import { STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import { findDatabase } from "../../cluster/backup/volumes/selection.ts";
import { openObjects } from "../../cluster/backup/restore/backup-copies.ts";

export interface DatabasePlan {
  readonly held: readonly HeldVolume[];
  readonly left: readonly string[];
  readonly notes: readonly string[];
}

/**
 * Decides what `castle restore` does with the CloudNativePG databases of its backup.
 * @param overwrite the owner has asked for the backup's data, also for the databases with a WAL archive
 */
export async function planDatabases(
  contents: BackupContents,
  overwrite: boolean,
  signal: AbortSignal,
): Promise<DatabasePlan> {
  const { claims: saved, volumes: { held: all = [], missing = [] } = {} } = contents.manifest;
  // etcd may have encrypted its objects.
  const archives =
    (await readArchives(openObjects(contents), signal).catch(ignoreFailure)) ??
    new Map(
      saved?.definitions.flatMap(({ claim, walArchive }) => {
        const database = findDatabase(claim.metadata);
        return database === undefined ? [] : [[database, walArchive] as const];
      }),
    );
  const nameDatabase = (claim: string) => {
    const definition = saved?.definitions.find((one) => nameSaved(one) === claim);
    // A folder of a data disk has no saved claim.
    return definition === undefined
      ? (/^(.*)-\d+(?:-wal|-tbs-.+)?$/.exec(claim)?.[1] ?? "")
      : (findDatabase(definition.claim.metadata) ?? "");
  };
  const hasOwnRecovery = (claim: string) => findOwnArchive(archives.get(nameDatabase(claim))) !== undefined;
  // Only a restore through its claims gives a database a new timeline.
  const throughClaim = (one: HeldVolume): HeldVolume =>
    archives.has(nameDatabase(one.claim))
      ? { source: { storageClass: STORAGE_CLASS, method: "files" }, ...one }
      : one;
  const held = all.filter(({ claim }) => overwrite || !hasOwnRecovery(claim)).map(throughClaim);
  const restored = new Set(held.map(({ claim }) => nameDatabase(claim)));
  const left = [
    ...all.flatMap(({ claim, covers = [] }) => [claim, ...covers]),
    ...missing.flatMap(({ claim }) => claim ?? []),
  ].filter((claim) => hasOwnRecovery(claim) && !restored.has(nameDatabase(claim)));
  const notes = [...archives].flatMap(([database, archive]) => {
    const isRestored = restored.has(database);
    const isAffected = isRestored || left.some((claim) => nameDatabase(claim) === database);
    return archive !== undefined && isAffected ? describeArchive(database, archive, { isRestored }) : [];
  });
  return { held, left, notes };
}
