import { randomBytes } from "node:crypto";
import { type BackupPlace, readRotatedVolumesKey, tryOpenBackup } from "../files/rotated-secrets.ts";
import { assertNoEndpointPath } from "../../../clients/storage/s3/s3.ts";
import { readBackups } from "../files/stored-backups.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { addFormerKeys, includesKey, readFormerKeys } from "../../../clients/secrets/former-keys.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { Secret } from "../../../support/secret.ts";
import { sha256 } from "../../../support/sha256.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";
import { openKeyFile, type MasterKey } from "./restic-crypto.ts";

/** The restic repository with a cluster's volumes: NAME.volumes next to its backups. */
export interface VolumeRepository extends BackupPlace {
  readonly key: Secret;
  /** The S3 endpoint as pods reach it, if that differs. */
  readonly podEndpoint?: string | undefined;
}

/**
 * Returns the repository's password, and creates it on first use. A store that was lost, or copied before the first
 * backup, gets it from a backup. One that was copied before a rotation gets it from the rotation's record.
 * @throws CastleError backup/key, backup/place
 */
export async function ensureVolumesKey(
  store: SecretStore,
  place: BackupPlace,
  identity: Secret,
): Promise<Secret> {
  const stored = await store.get("volumes-key");
  if (stored !== undefined) return resolveVolumesKey(store, place, { stored, identity });
  const key = (await isInitialized(place))
    ? await recoverKey(place, identity)
    : new Secret(randomBytes(32).toString("hex"));
  await store.put({ "volumes-key": key });
  return key;
}

/** A rotation changes the password in one location, so the others keep a former one. */
async function resolveVolumesKey(
  store: SecretStore,
  place: BackupPlace,
  { stored, identity }: { readonly stored: Secret; readonly identity: Secret },
): Promise<Secret> {
  const former = await readFormerKeys(store, "former-volumes-keys");
  const rotated = await readRotatedVolumesKey(place, identity);
  const key = await selectKey(place, [stored, ...(rotated === undefined ? [] : [rotated]), ...former]);
  if (!includesKey([stored, ...former], key)) await replaceVolumesKey(store, key);
  return key;
}

export async function replaceVolumesKey(store: SecretStore, key: Secret): Promise<void> {
  const stored = await store.get("volumes-key");
  if (stored !== undefined && stored.reveal() !== key.reveal())
    await addFormerKeys(store, "former-volumes-keys", [stored]);
  await store.put({ "volumes-key": key });
}

/** The first key that opens the repository, or else the first of all. */
export async function selectKey(place: BackupPlace, keys: readonly [Secret, ...Secret[]]): Promise<Secret> {
  const files = keys.length === 1 ? [] : await readKeyFiles(place);
  return keys.find((key) => files.some(({ open }) => open(key))) ?? keys[0];
}

/** Opens the repository with a key from the store, which is not changed. @throws CastleError backup/not-found */
export async function openWithStore(store: SecretStore, place: BackupPlace): Promise<VolumeRepository> {
  const stored = await store.get("volumes-key");
  if (stored === undefined) {
    throw new CastleError("backup/not-found", {
      message: `${store.description} has no key for volume backups`,
      hint: "castle backup creates it, or recovers it from an earlier backup",
    });
  }
  const key = await selectKey(place, [stored, ...(await readFormerKeys(store, "former-volumes-keys"))]);
  return { ...place, key };
}

export interface KeyFile {
  readonly id: string;
  readonly open: (key: Secret) => MasterKey | undefined;
}

/** The repository has one for each of its passwords. */
export async function readKeyFiles(place: BackupPlace): Promise<readonly KeyFile[]> {
  return Promise.all(
    (await listIds(place, "keys")).map(async (id) => {
      const file = await place.storage.read(`${repositoryFolder(place.castle)}/keys/${id}`);
      return { id, open: (key: Secret) => openKeyFile(key, file) };
    }),
  );
}

async function recoverKey(place: BackupPlace, identity: Secret): Promise<Secret> {
  const { storage, castle } = place;
  for (const { name, volumes } of await readBackups(storage, castle)) {
    const contents = volumes?.held[0] && (await tryOpenBackup({ storage, name }, identity));
    const key = contents?.secrets.get("volumes-key");
    if (key !== undefined) return key;
  }
  throw wrongKeyError(place);
}

/** Its path or address. */
export function describeRepository({ storage, castle }: BackupPlace): string {
  return `${storage.description}/${repositoryFolder(castle)}`;
}

/** The variables with which restic opens the repository. @param endpoint replaces this machine's S3 endpoint */
export function resticEnvironment(
  repository: VolumeRepository,
  endpoint?: string,
): Readonly<Record<string, string | Secret>> {
  const { storage, castle, key } = repository;
  if ("folder" in storage.location)
    return { RESTIC_REPOSITORY: describeRepository(repository), RESTIC_PASSWORD: key };
  if ("sftp" in storage.location) {
    // restic does not use the host's name, because castle makes the connection.
    const path = `${storage.location.sftp.address.path}/${repositoryFolder(castle)}`;
    return { RESTIC_REPOSITORY: `sftp:server:${path}`, RESTIC_PASSWORD: key };
  }
  const { s3 } = storage.location;
  assertNoEndpointPath(s3);
  const { accessKey, secretKey, sessionToken, region } = s3.credentials;
  return {
    RESTIC_REPOSITORY: `s3:${endpoint ?? s3.endpoint}/${s3.bucket}/${s3.prefix}${repositoryFolder(castle)}`,
    RESTIC_PASSWORD: key,
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
    AWS_DEFAULT_REGION: region,
    ...(s3.authorityFile === undefined ? {} : { SSL_CERT_FILE: s3.authorityFile }),
    ...(sessionToken === undefined ? {} : { AWS_SESSION_TOKEN: sessionToken }),
  };
}

export async function isInitialized({ storage, castle }: BackupPlace): Promise<boolean> {
  return (await storage.read(`${repositoryFolder(castle)}/config`)) !== undefined;
}

/** restic names these files by their IDs. */
export async function listIds(
  { storage, castle }: BackupPlace,
  kind: "snapshots" | "keys" | "index" | "locks",
): Promise<readonly string[]> {
  const files = await storage.list(`${repositoryFolder(castle)}/${kind}`);
  return files.map(({ name }) => name).filter((name) => /^[0-9a-f]{64}$/.test(name));
}

/** As `restic forget`, but without a lock. The next prune deletes the data that only this snapshot had. */
export function removeSnapshot({ storage, castle }: BackupPlace, id: string): Promise<void> {
  return storage.remove(`${repositoryFolder(castle)}/snapshots/${id}`);
}

/**
 * Checks, without restic or a cluster, that the key fits and the snapshots exist. Their data is not read.
 * @throws CastleError backup/not-found, backup/key, backup/damaged, backup/place
 */
export async function assertRepositoryOpens(
  repository: VolumeRepository,
  snapshots: readonly string[],
): Promise<void> {
  if (!(await isInitialized(repository))) throw missingRepositoryError(repository);
  if (!(await readKeyFiles(repository)).some(({ open }) => open(repository.key)))
    throw wrongKeyError(repository);
  await assertSnapshotsExist(repository, snapshots);
}

/** @throws CastleError backup/damaged, backup/place */
export async function assertSnapshotsExist(
  repository: VolumeRepository,
  snapshots: readonly string[],
): Promise<void> {
  const { storage, castle } = repository;
  for (const id of snapshots) {
    if (sha256((await storage.read(`${repositoryFolder(castle)}/snapshots/${id}`)) ?? "") !== id) {
      throw damagedRepositoryError(repository, `snapshot ${id.slice(0, 8)} is missing or was changed`);
    }
  }
}

export function missingRepositoryError(repository: VolumeRepository): CastleError {
  return new CastleError("backup/not-found", {
    message: `There is no restic repository at ${describeRepository(repository)}`,
    hint: `a backup's volumes are in ${repository.castle}.volumes next to its file: copy both together`,
  });
}

export function wrongKeyError(repository: BackupPlace): CastleError {
  return new CastleError("backup/key", {
    message: `The secret volumes-key does not open ${describeRepository(repository)}`,
    hint: `after castle rotate volume-backup-key, ${repository.castle}.keys must be next to it. If it belongs to an earlier cluster with this name, move it away with its backups, or use another location (castle backup --to PLACE)`,
  });
}

export function damagedRepositoryError(repository: VolumeRepository, reason: string): CastleError {
  return new CastleError("backup/damaged", {
    message: `${describeRepository(repository)} is damaged: ${reason}`,
    hint: 'castle backup list shows the other backups; see "Repair a damaged repository" in docs/tasks/verify-backup.md',
  });
}
