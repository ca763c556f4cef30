import { posix } from "node:path";
import { listUpTo } from "../files/choose-copy.ts";
import { completeBackups } from "../files/complete-backups.ts";
import type { BackupContents } from "../../../formats/backup/contents.ts";
import { authenticate, listCopies, readLocation } from "../files/copies.ts";
import { endWaiting, markRestored } from "../files/mark-copies.ts";
import { selectBackups } from "../files/newest-backups.ts";
import { describeForeign, isSelectable, readAs, type Reader } from "../files/origin.ts";
import { type Origin, readOrigin } from "../../../formats/backup/origin.ts";
import { isAlone, readReader, type RecallRun, recallLineage, startLineage } from "../lineage/lineage.ts";
import { assertNotStale } from "../lineage/stale-location.ts";
import { createSnapshotApi } from "../../../clients/etcd/objects.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { isReplaced, readBackups } from "../files/stored-backups.ts";
import { addStoredAccess } from "../location/access.ts";
import {
  type BackupLocation,
  decryptBackup,
  findBackupFile,
  listWithinTimeout,
  type ReadBackups,
} from "../find-backups.ts";
import { openBackupStorage } from "../open-storage.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity } from "../../secrets/secret-store.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { readSecrets } from "../take/create-backup.ts";
import { parseHistory } from "../take/read-etcd.ts";
import type { RecoveryRun } from "./recovery-run.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { type Copies, listClaimsOf, type OpenCopies } from "../volumes/claims/copies.ts";
import { addArchives } from "../volumes/claims/wal-archive.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { locateDataFolder } from "../location/folder.ts";
import { openRestoreSource } from "./open-repository.ts";
import { findKeySource, openClaimSource } from "./claim-source.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";

export interface CopySource {
  readonly store: SecretStore;
  /** Of a cluster whose API may respond. */
  readonly run?: RecallRun | undefined;
}

/**
 * Opens each backup once.
 * @param isForPlan a location that does not respond quickly is an error, also if the cluster has never been backed up
 */
export function createCopyReader(context: CastleContext, source: CopySource, isForPlan = false): OpenCopies {
  const { store } = source;
  const opened = new Map<string | undefined, Promise<Copies | undefined>>();
  const read = async (backup: string | undefined) => {
    const reaching = await addStoredAccess(context, store);
    if (backup !== undefined) return readCopies(reaching, source, backup);
    const listing = isForPlan ? await listWithinTimeout(reaching, 0) : {};
    if ("unreachable" in listing)
      throw new CastleError("backup/place", {
        message: String(listing.unreachable),
        hint: "castle backup list",
      });
    const hasClaims = (await store.get("saved-claims")) !== undefined;
    return isForPlan || hasClaims || (await mayHaveVolumeBackups(context, store))
      ? readCopies(reaching, source)
      : undefined;
  };
  return (backup) => {
    const copies = opened.get(backup) ?? read(backup);
    opened.set(backup, copies);
    return copies;
  };
}

/** The key is created with the first backup of volumes. Without it, a new cluster need not reach the location. */
export async function mayHaveVolumeBackups(context: CastleContext, store: SecretStore): Promise<boolean> {
  return (
    (await store.get("volumes-key")) !== undefined ||
    !("unreachable" in (await listWithinTimeout(context, 0)))
  );
}

/** The backups that may supply this cluster's volumes, the nearest lineage first, and all copies that it may use. */
export async function listOwnCopies(
  context: CastleContext,
  store: SecretStore,
  storage: BackupStorage,
  given?: Reader,
): Promise<ReadBackups> {
  const { castle } = context;
  const reader = given ?? (await readReader({ castle, store }));
  const stored = (await readBackups(storage, castle.name)).filter((one) => !isReplaced(one));
  const identity = stored[0] && (await loadUserIdentity(context, stored[0].name).catch(ignoreFailure));
  const described =
    identity === undefined ? stored : await completeBackups(storage, stored, { identity, saves: false });
  // In the default location, a backup with another ID is from an unrelated cluster that has the same name.
  const isShared = reader.clusters.length > 0 && storage.description === locateDataFolder(context);
  const isUsable = ({ origin }: { readonly origin?: Origin | undefined }) =>
    isSelectable(origin, reader) &&
    (!isShared || origin === undefined || reader.clusters.includes(origin.cluster));
  const backups = selectBackups(described.filter(isUsable), reader);
  return { reader, backups, copies: (await listCopies(storage, castle.name, backups)).filter(isUsable) };
}

/**
 * As `listOwnCopies`, in the usual location, for a command that chooses the copies by itself.
 * @param run asks the running cluster for its lineage
 * @throws CastleError backup/stale-location
 */
export async function listUsualCopies(
  context: CastleContext,
  store: SecretStore,
  run?: RecallRun,
): Promise<ReadBackups> {
  const [{ castle }, storage] = [context, openBackupStorage(context)];
  const { lineage, responds } = await recallLineage(run ?? { ...context, store });
  // `followHosts` starts this lineage unless the machines turn out to exist.
  const isElsewhere = !responds && lineage !== undefined && !isAlone(context, lineage);
  const reader = await readReader(
    { castle, store },
    isElsewhere ? startLineage({ castle }, { lineage: lineage.id }) : lineage,
  );
  await assertNotStale({ storage, castle: castle.name }, lineage);
  return listOwnCopies(context, store, storage, reader);
}

/**
 * Makes each restored snapshot its claim's current copy, and lets it expire again. A failure only leaves a report or a snapshot.
 * @param canceled the claims whose restores were given up
 */
export async function noteRestores(
  context: CastleContext,
  run: RecoveryRun,
  canceled: readonly string[] = [],
): Promise<void> {
  const { store, recovery } = run;
  const results = recovery?.results ?? [];
  const ended = [...canceled, ...results.map(({ claim }) => formatClaim(claim))];
  const restored = results.flatMap(({ action, claim, source }) =>
    action !== "kept" && source.claim === formatClaim(claim) ? source : [],
  );
  const note = async () => {
    const storage = openBackupStorage(await addStoredAccess(context, store));
    const place = { storage, castle: context.castle.name };
    await endWaiting(place, ended);
    if (restored.length > 0)
      await markRestored(place, await readReader(run, (await recallLineage(run)).lineage), restored);
  };
  if (ended.length > 0) await note().catch(ignoreFailure);
}

/** @throws CastleError backup/…; `details.claims` is set if lists name copies that cannot be opened */
async function readCopies(
  context: CastleContext,
  { store, run }: CopySource,
  backup?: string,
): Promise<Copies | undefined> {
  // On another computer, the same backup has another path.
  const storage =
    (backup === undefined ? undefined : await findStorage(context, backup)) ?? openBackupStorage(context);
  const listed = await (backup === undefined
    ? listUsualCopies(context, store, run)
    : listOwnCopies(context, store, storage));
  // Another cluster's file may need another identity, so it is not used to open this cluster's snapshots.
  const isOwn = ({ origin }: { readonly origin?: Origin | undefined }) =>
    describeForeign(origin, listed.reader) === undefined;
  const own = listed.backups.filter(isOwn);
  const keySources = own.length > 0 && listed.copies.some(isOwn) ? own : listed.backups;
  const keySource = findKeySource(keySources, listed.copies.length > 0);
  const newest = keySource?.name;
  const open = (name: string) =>
    openCopies(context, store, { storage, name, newest, isNamed: backup !== undefined }, listed).catch(
      (error: unknown) => {
        if (!isFailure(error) || error.code === "backup/place") throw error;
        const { code, message, hint = "castle backup list" } = error;
        const claims = listClaimsOf({ held: [...listed.copies], missing: [] });
        throw new CastleError(code, { message, hint, details: { ...error.details, claims }, cause: error });
      },
    );
  if (backup !== undefined) return open(posix.basename(backup));
  if (keySource !== undefined) return openClaimSource(context, keySources, keySource, open);
  return listed.backups.length === 0 ? assertNoneExpected(store, storage) : undefined;
}

async function openCopies(
  context: CastleContext,
  store: SecretStore,
  wanted: BackupLocation & { newest: string | undefined; isNamed: boolean },
  listed: ReadBackups,
): Promise<Copies | undefined> {
  const { storage, name, newest = name, isNamed } = wanted;
  const { backups, copies: all } = isNamed
    ? await readLocation({ storage, castle: context.castle.name })
    : listed;
  // Retention deletes the file of a backup, but may keep some of its snapshots. The newest backup has their key.
  const kept = all.find((copy) => copy.backup === name);
  const isDeleted = kept !== undefined && backups.every((one) => one.name !== name);
  const contents = await decryptBackup(context, { storage, name: isDeleted ? newest : name });
  const { claims } = contents.manifest;
  const { taken } = isDeleted ? kept : contents.manifest;
  const origin = kept?.origin ?? backups.find((one) => one.name === name)?.origin ?? readOrigin(contents);
  const reader = isNamed ? readAs(origin) : listed.reader;
  const authentic = isDeleted ? all : authenticate(all, { name, origin }, contents);
  const copies = isNamed ? listUpTo(authentic, { name, origin, taken }) : authentic;
  if (copies.length === 0) return undefined;
  // A backup from before the first claim has no key.
  const secrets = contents.secrets.has("volumes-key") ? contents.secrets : await readSecrets(store);
  const repository = await openRestoreSource(storage, { ...contents, secrets }, []);
  const saved = claims?.definitions ?? [];
  // Backups of earlier releases have the archives only in their objects, which etcd may have encrypted.
  const definitions =
    (await addArchives(saved, () => openObjects(contents), context.signal).catch(ignoreFailure)) ?? saved;
  return {
    taken,
    cluster: claims?.cluster,
    definitions,
    reader,
    copies: copies.map((one) => ({ ...one, repository, foreignOrigin: describeForeign(one.origin, reader) })),
  };
}

export function openObjects({ snapshot }: BackupContents): Api {
  return createSnapshotApi(parseHistory(snapshot, "the backup").keysAt());
}

/** The location of a backup that is given by its path or address, also if its file was deleted. */
async function findStorage(context: CastleContext, backup: string): Promise<BackupStorage | undefined> {
  const repository = `${posix.dirname(backup)}/${repositoryFolder(context.castle.name)}`;
  const found =
    (await findBackupFile(context, backup)) ??
    (backup.includes("/") ? await findBackupFile(context, repository) : undefined);
  return found?.storage;
}

/** A folder is also empty on another computer, or if its disk is not mounted. */
async function assertNoneExpected(store: SecretStore, storage: BackupStorage): Promise<undefined> {
  if ("s3" in storage.location || (await store.get("volumes-key")) === undefined) return undefined;
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has no backups of this cluster. Either they are elsewhere, or its first backup was interrupted`,
    hint: "copy them there, or restore each claim with castle volumes restore NAME --from FILE",
  });
}
