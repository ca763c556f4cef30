import { posix } from "node:path";
import { endWaiting } from "../files/awaited-copies.ts";
import { completeBackups } from "../files/complete-backups.ts";
import type { BackupContents } from "../../../formats/backup/contents.ts";
import { listCopies, noteRestore } from "../files/copies.ts";
import { isMisdatedCopy, putMisdatedLast } from "../files/order.ts";
import { describeOrigin, isSameOrigin } from "../files/origin.ts";
import { nameHypervisor, type Origin, readOrigin } from "../../../formats/backup/origin.ts";
import { createSnapshotApi } from "../../../clients/etcd/objects.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { isReplaced, readBackups, type StoredBackup } from "../files/stored-backups.ts";
import { addStoredAccess } from "../location/access.ts";
import {
  type BackupLocation,
  decryptBackup,
  findBackupFile,
  listWithinTimeout,
  selectBackups,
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
import { formerName } from "../../../formats/secrets/names.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { clusterIdentity } from "../../../clients/talos/cluster-identity.ts";
import { type Copies, listClaimsOf, type OpenCopies } from "../volumes/claims/copies.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import { addArchives } from "../volumes/claims/wal-archive.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { locateDataFolder } from "../location/folder.ts";
import { openRestoreSource } from "./open-repository.ts";
import { findKeySource, openClaimSource } from "./claim-source.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";

/**
 * Opens each backup once.
 * @param isForPlan a location that does not respond quickly is an error, also if the cluster has never been backed up
 */
export function createCopyReader(context: CastleContext, store: SecretStore, isForPlan = false): OpenCopies {
  const opened = new Map<string | undefined, Promise<Copies | undefined>>();
  const read = async (backup: string | undefined) => {
    const reaching = await addStoredAccess(context, store);
    if (backup !== undefined) return readCopies(reaching, store, backup);
    const listing = isForPlan ? await listWithinTimeout(reaching, 0) : {};
    if ("unreachable" in listing)
      throw new CastleError("backup/place", {
        message: String(listing.unreachable),
        hint: "castle backup list",
      });
    const hasClaims = (await store.get("saved-claims")) !== undefined;
    return isForPlan || hasClaims || (await mayHaveVolumeBackups(context, store))
      ? readCopies(reaching, store)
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

export interface OwnCopies {
  readonly backups: readonly StoredBackup[];
  readonly skipped: readonly StoredBackup[];
  readonly keySources: readonly StoredBackup[];
  readonly copies: readonly (StoredCopy & { readonly foreignOrigin: string | undefined })[];
}

/**
 * The backups that may supply this cluster's volumes, and their copies. The cluster's own come first, then the newest.
 * @param named the origin of a backup that the user has named, which then counts as the own one
 */
export async function listOwnCopies(
  context: CastleContext,
  store: SecretStore,
  storage: BackupStorage,
  named?: Origin,
): Promise<OwnCopies> {
  const { castle } = context;
  const stored = (await readBackups(storage, castle.name)).filter((one) => !isReplaced(one));
  const identity = stored[0] && (await loadUserIdentity(context, stored[0].name).catch(ignoreFailure));
  const described =
    identity === undefined ? stored : await completeBackups(storage, stored, { identity, saves: false });
  const hypervisor = nameHypervisor(castle);
  const clusters = await listClusterIds(store);
  const owners = named === undefined ? clusters.map((cluster) => ({ cluster, hypervisor })) : [named];
  const isOwn = ({ origin }: { readonly origin?: Origin | undefined }) =>
    origin === undefined || owners.some((owner) => isSameOrigin(origin, owner));
  const selectable = new Set(
    (clusters.length === 0 ? [undefined] : clusters).flatMap((id) => selectBackups(context, described, id)),
  );
  // In the default location, a backup with another ID is from an unrelated cluster that has the same name.
  const isShared = clusters.length > 0 && storage.description === locateDataFolder(context);
  for (const one of isShared ? described : [])
    if (one.origin !== undefined && !clusters.includes(one.origin.cluster)) selectable.delete(one);
  const backups = described.filter((one) => selectable.has(one) || (named !== undefined && isOwn(one)));
  const skipped = described.filter((one) => isOwn(one) && !backups.includes(one));
  // A misdated backup may have a claim's only copy.
  const stock = await listCopies(storage, castle.name, [...backups, ...skipped]);
  const copies = putMisdatedLast(stock, backups, context.now()).map((copy) => ({
    ...copy,
    foreignOrigin: copy.origin === undefined || isOwn(copy) ? undefined : describeOrigin(copy.origin),
  }));
  const doubted = copies.find(
    (copy) => copy.isMisdated && copy === copies.find(({ claim }) => claim === copy.claim),
  );
  const hint = "check this machine's clock and castle backup list before you restore volumes";
  const warn = (message: string) => context.report({ type: "warning", message, hint });
  for (const { name } of skipped.slice(0, 1))
    warn(`${name} is passed over, except for claims that no other backup has: it was dated in the future`);
  if (doubted) warn(`${doubted.backup} has the last copy of ${doubted.claim}, but its date is in doubt`);
  const own = backups.filter(isOwn);
  const all = [...own, ...backups.filter((one) => !isOwn(one))];
  // Another cluster's file may need another identity, so it is not used to open this cluster's snapshots.
  const keySources = own.length > 0 && copies.some(isOwn) ? own : all;
  return { backups: all, skipped, keySources, copies: putOwnFirst(copies) };
}

/**
 * Keeps the next backup from reporting a restored older snapshot as a loss of data, and lets that snapshot expire again.
 * A failure only leaves the report or the snapshot.
 * @param canceled the claims whose restores were given up
 */
export async function noteRestores(
  context: CastleContext,
  { store, recovery }: RecoveryRun,
  canceled: readonly string[] = [],
): Promise<void> {
  const results = recovery?.results ?? [];
  const ended = [...canceled, ...results.map(({ claim }) => formatClaim(claim))];
  const restored = results.flatMap(({ action, claim, source }) =>
    action !== "kept" && source.claim === formatClaim(claim) ? source : [],
  );
  const note = async () => {
    const storage = openBackupStorage(await addStoredAccess(context, store));
    const place = { storage, castle: context.castle.name };
    await endWaiting(place, ended);
    if (restored.length > 0) await noteRestore(place, nameHypervisor(context.castle), restored);
  };
  if (ended.length > 0) await note().catch(ignoreFailure);
}

function putOwnFirst<T extends Pick<Copy, "foreignOrigin">>(copies: readonly T[]): readonly T[] {
  const rank = ({ foreignOrigin }: T) => (foreignOrigin === undefined ? 0 : 1);
  return copies.toSorted((one, other) => rank(one) - rank(other));
}

/** The cluster's ID, and those that it had before `rebuild --new-cluster-secrets`. */
export async function listClusterIds(store: SecretStore): Promise<readonly string[]> {
  return [...(await readSecrets(store))].flatMap(([name, bundle]) =>
    name === "talos-secrets" || name === formerName(bundle) ? clusterIdentity(bundle).id : [],
  );
}

/** @throws CastleError backup/…; `details.claims` is set if lists name copies that cannot be opened */
async function readCopies(
  context: CastleContext,
  store: SecretStore,
  backup?: string,
): Promise<Copies | undefined> {
  // On another computer, the same backup has another path.
  const storage =
    (backup === undefined ? undefined : await findStorage(context, backup)) ?? openBackupStorage(context);
  // A backup that is given by its name is used whatever its date, so nothing is reported as passed over.
  const listing = backup === undefined ? context : { ...context, report: () => undefined };
  const listed = await listOwnCopies(listing, store, storage);
  const keySource = findKeySource(listed.keySources, listed.copies.length > 0);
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
  if (keySource !== undefined) return openClaimSource(context, listed.keySources, keySource, open);
  return listed.backups.length === 0 ? assertNoneExpected(store, storage) : undefined;
}

async function openCopies(
  context: CastleContext,
  store: SecretStore,
  {
    storage,
    name,
    newest = name,
    isNamed,
  }: BackupLocation & { newest: string | undefined; isNamed: boolean },
  listed: OwnCopies,
): Promise<Copies | undefined> {
  // Retention deletes the file of a backup, but may keep some of its snapshots. The newest backup has their key.
  const kept = listed.copies.find((copy) => copy.backup === name);
  const isDeleted =
    kept !== undefined && [...listed.backups, ...listed.skipped].every((one) => one.name !== name);
  const file = { storage, name: isDeleted ? newest : name };
  const contents = await decryptBackup(context, file);
  const { volumes, claims } = contents.manifest;
  const { taken } = isDeleted ? kept : contents.manifest;
  const origin = kept?.origin ?? readOrigin(contents);
  const all = isNamed ? (await listOwnCopies(context, store, storage, origin)).copies : listed.copies;
  const foreignOrigin = isNamed ? undefined : kept?.foreignOrigin;
  // Unlike the list next to it, the backup's own is authenticated.
  const own = isDeleted
    ? all.filter((copy) => copy.backup === name)
    : (volumes?.held ?? []).map((one) => ({ ...one, taken, backup: name, origin, foreignOrigin }));
  const others = all.filter((copy) => copy.backup !== name && (!isNamed || copy.taken <= taken));
  // Retention may have deleted Tuesday's backup and kept its snapshot, while Monday's backup is pinned.
  const newer = others.filter(
    (copy) => copy.taken > taken && !isMisdatedCopy(copy, listed.backups, context.now()),
  );
  const copies = putOwnFirst([...newer, ...own, ...others.filter((copy) => !newer.includes(copy))]);
  if (copies.length === 0) return undefined;
  // A backup from before the first claim has no key, and the one that has the copies may be misdated.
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
    copies: copies.map((one) => ({ ...one, repository })),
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
