import { posix } from "node:path";
import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import type { BackupStorage } from "../../backup/storage/storage.ts";
import { isDescribed, type StoredBackup } from "../../backup/stored-backups.ts";
import { addStoredAccess, findBackupFile, openBackupStorage, readBackup } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { readSecrets } from "../../lifecycle/backup/create-backup.ts";
import type { CastleRun, ClaimRecovery } from "../../lifecycle/castle-run.ts";
import { openVolumeRepository } from "../../lifecycle/volumes/open-repository.ts";
import { notRestoredError } from "../../lifecycle/volumes/recover-claims.ts";
import { formerName, type SecretStore } from "../../secrets/store.ts";
import { clusterIdentity } from "../../talos/cluster-identity.ts";
import type { Copies } from "../../volumes/claims/copies.ts";
import { openRestoreSource } from "../../volumes/restore-source.ts";
import { listOwnBackups, mayHaveVolumeBackups } from "./lost-disks.ts";
export function createRecovery(context: CastleContext, run: CastleRun): ClaimRecovery {
  const opened = new Map<string | undefined, Promise<Copies | undefined>>();
  const openCopies = (backup?: string) => {
    const copies = opened.get(backup) ?? readCopies(context, run, backup);
    opened.set(backup, copies);
    return copies;
  };
  return { openCopies, results: [], failures: [] };
}

async function readCopies(
  given: CastleContext,
  run: CastleRun,
  backup: string | undefined,
): Promise<Copies | undefined> {
  const hasClaims =
    given.castle.backup?.volumes !== undefined && (await run.store.get("saved-claims")) !== undefined;
  if (backup === undefined && !hasClaims && !(await mayHaveVolumeBackups(given, run.store))) return undefined;
  const context = await addStoredAccess(given, run.store);
  // On another computer, the same backup has another path.
  const storage =
    (backup === undefined ? undefined : (await findBackupFile(context, backup))?.storage) ??
    openBackupStorage(context);
  const backups = await listOwnBackups(context, storage, await listFormerClusters(run.store));
  const name = backup === undefined ? backups.find(mayHaveClaims)?.name : posix.basename(backup);
  if (name === undefined) return backups.length === 0 ? assertNoneExpected(run, storage) : undefined;
  const location = { storage, name };
  const contents = await openStoredBackup(
    location,
    await readBackup(location),
    await loadUserIdentity(context, name),
  );
  const { taken, volumes, claims } = contents.manifest;
  const older = backups.filter((one) => one.name !== name && one.taken <= new Date(taken));
  const held = [
    ...(volumes?.held ?? []).map((one) => ({ ...one, taken })),
    ...older.flatMap((one) =>
      (one.volumes?.held ?? []).map((volume) => ({ ...volume, taken: one.taken.toISOString() })),
    ),
  ];
  if (held.length === 0) return undefined;
  const repository = await openVolumeRepository(
    run,
    storage,
    (await openRestoreSource(storage, contents, [])).key,
  );
  return {
    location: `${storage.description}/${name}`,
    taken,
    cluster: claims?.cluster,
    definitions: claims?.definitions ?? [],
    copies: held.map((one) => ({ ...one, repository })),
  };
}

/** A folder is also empty on another computer, or if its disk is not mounted. */
async function assertNoneExpected({ store }: CastleRun, storage: BackupStorage): Promise<undefined> {
  if ("s3" in storage.location || (await store.get("volumes-key")) === undefined) return undefined;
  throw new CastleError("backup/not-found", {
    message: `This cluster has been backed up, but ${storage.description} has none of its backups`,
    hint: "copy them there, or restore each claim with castle volumes restore NAME --from FILE",
  });
}

/** The IDs that the cluster had before `rebuild --new-cluster-secrets`. */
async function listFormerClusters(store: SecretStore): Promise<readonly string[]> {
  return [...(await readSecrets(store))].flatMap(([name, bundle]) =>
    name === formerName(bundle) ? clusterIdentity(bundle).id : [],
  );
}

/** @throws CastleError volume/not-restored */
export function assertClaimsRestored({ failures }: ClaimRecovery): void {
  const [first] = failures;
  if (first === undefined) return;
  const claims = failures.flatMap(({ holds }) => holds);
  throw notRestoredError(
    claims,
    first.error,
    [...new Set(failures.map(({ error }) => error.message))].join(". "),
  );
}

function mayHaveClaims(backup: StoredBackup): boolean {
  return !isDescribed(backup) || (backup.volumes?.held.length ?? 0) > 0;
}
