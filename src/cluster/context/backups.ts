import { basename, dirname, resolve } from "node:path";
import { listCopies, type StoredCopy } from "../backup/files/copies.ts";
import type { BackupsExamination } from "../backup/files/examination.ts";
import { type NewestBackups, readNewestBackups } from "../backup/files/newest-backups.ts";
import { isOld } from "../backup/files/restorable.ts";
import { createFolderStorage } from "../backup/files/storage/folder.ts";
import { cacheReads } from "../backup/files/storage/listed-files.ts";
import { createS3Storage, parseS3Address } from "../backup/files/storage/s3/s3.ts";
import type { BackupStorage } from "../backup/files/storage/storage.ts";
import type { StoredBackup } from "../backup/files/stored-backups.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { exists } from "../../support/exists.ts";
import { Secret } from "../../support/secret.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import { readStoredAccess, type S3Access } from "../backup/volumes/schedule/settings.ts";
import { assertAccepted, locateFolder, locateUsualFolder } from "./backup-folder.ts";
import type { CastleContext, HostContext } from "./context.ts";
import { loadUserIdentity, openSecretStore } from "./secret-store.ts";
import {
  describeOrigin,
  isSelectable,
  measureDistance,
  nameHypervisor,
  sortByOrigin,
} from "../backup/files/origin.ts";
import { isFromFuture } from "../backup/files/retention.ts";
import type { ClaimState } from "../volumes/documents.ts";

/** Milliseconds for each request of a command that only looks, and must not take long. */
export const LOOK_DEADLINE_MS = 4_000;

/**
 * The given place, else that of the spec, else NAME.backups next to the spec.
 * @param deadline milliseconds for each request; without one, a busy server gets a minute
 * @throws CastleError backup/place
 */
export function openBackupStorage(context: CastleContext, place?: string, deadline?: number): BackupStorage {
  const { castle, cwd, folder } = context;
  if (place !== undefined) return openStorageAt(context, place, cwd, deadline);
  if (castle.backup?.to?.startsWith("s3://") === true)
    return openStorageAt(context, castle.backup.to, folder, deadline);
  // A mistake in castle.yaml stops only new backups.
  const { path, problem } = locateUsualFolder(context);
  if (problem !== undefined) context.report({ type: "warning", ...problem });
  return createFolderStorage(path, deadline);
}

/** Without a key in the environment, the backups are listed with that of the schedule. */
export async function addStoredAccess(
  context: CastleContext,
  store: Pick<SecretStore, "get">,
): Promise<CastleContext> {
  const { castle, env } = context;
  if (castle.backup?.schedule === undefined || (env["AWS_ACCESS_KEY_ID"] ?? "") !== "") return context;
  const access = await readStoredAccess(store).catch(ignoreFailure);
  return access === undefined ? context : addAccess(context, access);
}

export function addAccess<Context extends HostContext>(context: Context, access: S3Access): Context {
  const variables = {
    AWS_ENDPOINT_URL_S3: access.endpoint,
    AWS_REGION: access.region,
    AWS_ACCESS_KEY_ID: access.accessKey,
    AWS_SECRET_ACCESS_KEY: access.secretKey,
    AWS_SESSION_TOKEN: undefined,
  };
  return { ...context, env: { ...context.env, ...variables } };
}

export interface BackupLocation {
  readonly storage: BackupStorage;
  /** The file's name there. */
  readonly name: string;
  /** Opens this one file without an identity. Only the command that has written the file has it. */
  readonly fileKey?: Secret | undefined;
}

interface FoundBackup extends BackupLocation {
  /** An argument for `castle restore` that means the same backup later, from any folder. */
  readonly argument: string;
}

/** Finds a backup by the path or S3 address of its file, which needs no spec. @throws CastleError backup/place */
export async function findBackupFile(context: HostContext, backup: string): Promise<FoundBackup | undefined> {
  const { cwd } = context;
  if (backup === "newest") return undefined;
  const found = (path: string) => ({
    storage: openStorageAt(context, dirname(path), cwd),
    name: basename(path),
    argument: path,
  });
  if (backup.startsWith("s3://")) return found(backup);
  if (await exists(resolve(cwd, backup))) {
    const { problem, isRefused } = locateFolder(context, dirname(backup), cwd);
    if (problem !== undefined && isRefused !== true) context.report({ type: "warning", ...problem });
    return found(resolve(cwd, backup));
  }
  const file = locateFolder(context, backup, cwd);
  assertAccepted(file);
  return (await exists(file.path)) ? found(file.path) : undefined;
}

/**
 * Finds a backup by its name in the cluster's storage, or as `newest`.
 * @throws CastleError backup/place, backup/not-found
 */
export async function findBackup(
  context: CastleContext,
  backup: string,
  from: string | undefined,
): Promise<FoundBackup> {
  const { castle } = context;
  const storage = openBackupStorage(context, from);
  const found = (name: string) => ({
    storage,
    name,
    argument: from === undefined ? name : `${name} --from ${from}`,
  });
  if (backup !== "newest") return found(backup);
  const search = await prepareSearch(context);
  const select = (stored: readonly StoredBackup[]) => {
    const preferred = search.select(stored);
    if (stored[0] !== undefined && preferred.every(({ name }) => name !== stored[0]?.name)) {
      const message = `${stored[0].name} does not count as the newest backup: it is from a lab, or dated in the future`;
      context.report({ type: "warning", message, hint: "to use it, specify its name" });
    }
    return preferred;
  };
  const place = { storage, castle: castle.name };
  const [newest] = (await readNewestBackups(place, { ...search, select, count: 0 })).backups;
  if (newest !== undefined) return found(newest.name);
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has no backup of cluster ${castle.name}`,
    hint: "castle backup creates one; use --from PLACE for another location",
  });
}

/**
 * Leaves out the backups that only their name selects: other clusters', and those that are dated in the future.
 * Of the rest, the cluster's own come first.
 * @param cluster this cluster's ID, if it is known
 */
export function selectBackups(
  { castle, now }: Pick<CastleContext, "castle" | "now">,
  backups: readonly StoredBackup[],
  cluster?: string,
): readonly StoredBackup[] {
  const reader = { hypervisor: nameHypervisor(castle), cluster };
  const selectable = backups.filter(({ origin }) => isSelectable(origin, reader));
  const past = selectable.filter((backup) => !isFromFuture(backup, now()));
  // If all are in the future, it is this machine's clock that is wrong.
  return sortByOrigin(past.length === 0 ? selectable : past, reader);
}

/** Puts the cluster's own backups first. Warns if that passes over a newer one, or if it has none of its own. */
export function preferOwnBackups(
  { castle, report }: Pick<CastleContext, "castle" | "report">,
  backups: readonly StoredBackup[],
  cluster: string | undefined,
): readonly StoredBackup[] {
  const reader = { hypervisor: nameHypervisor(castle), cluster };
  const byDate = backups.toSorted((one, other) => other.taken.getTime() - one.taken.getTime());
  const sorted = sortByOrigin(byDate, reader);
  const [[newest], [chosen]] = [byDate, sorted];
  if (newest?.origin !== undefined && newest !== chosen) {
    const message = `${newest.name} is newer than ${chosen?.name}, but is passed over: it is from another origin, ${describeOrigin(newest.origin)}`;
    report({ type: "warning", message, hint: "to use it, specify its name" });
  }
  if (chosen?.origin !== undefined && measureDistance(chosen.origin, reader) > 0) {
    const message = `The newest backup, ${chosen.name}, is from another origin, ${describeOrigin(chosen.origin)}`;
    const hint = "this is expected after a move or new cluster secrets; castle backup list shows the origins";
    report({ type: "warning", message, hint });
  }
  return sorted;
}

/** Undefined if the secrets are missing or cannot be read. Never creates an age identity. */
async function readClusterId(context: CastleContext): Promise<string | undefined> {
  const read = async () => {
    await loadUserIdentity(context, "The secret store");
    const bundle = await (context.urgentStore ?? openSecretStore(context)).get("talos-secrets");
    return bundle && clusterIdentity(bundle).id;
  };
  return read().catch(ignoreFailure);
}

/** @throws CastleError backup/not-found */
export async function readBackup({ storage, name }: BackupLocation): Promise<Buffer> {
  const content = await storage.read(name);
  if (content !== undefined) return content;
  throw new CastleError("backup/not-found", {
    message: `There is no ${name} in ${storage.description}`,
    hint: "castle backup list shows the existing ones; use --from PLACE for another location",
  });
}

/** @throws CastleError backup/place */
export function openStorageAt(
  { env, now, report, signal }: HostContext,
  place: string,
  folder: string,
  deadline?: number,
): BackupStorage {
  if (!place.startsWith("s3://")) {
    const found = locateFolder({ env }, place, folder);
    assertAccepted(found);
    if (found.problem !== undefined) report({ type: "warning", ...found.problem });
    return createFolderStorage(found.path, deadline);
  }
  const region = readVariable(env, "AWS_REGION") ?? readVariable(env, "AWS_DEFAULT_REGION") ?? "us-east-1";
  const endpoint =
    readVariable(env, "AWS_ENDPOINT_URL_S3") ??
    readVariable(env, "AWS_ENDPOINT_URL") ??
    `https://s3.${region}.amazonaws.com`;
  if (!/^https?:$/.test(URL.parse(endpoint)?.protocol ?? "")) {
    throw new CastleError("backup/place", {
      message: "The S3 endpoint in AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL is not an HTTP or HTTPS URL",
      hint: "include the scheme, as in https://s3.example.org",
    });
  }
  const token = readVariable(env, "AWS_SESSION_TOKEN");
  return createS3Storage({
    ...parseS3Address(place),
    endpoint: endpoint.replace(/\/+$/, ""),
    authorityFile: readVariable(env, "NODE_EXTRA_CA_CERTS"),
    credentials: {
      accessKey: requireVariable(env, "AWS_ACCESS_KEY_ID"),
      secretKey: new Secret(requireVariable(env, "AWS_SECRET_ACCESS_KEY")),
      sessionToken: token === undefined ? undefined : new Secret(token),
      region,
    },
    now,
    signal,
    deadline,
  });
}

function readVariable(env: HostContext["env"], name: string): string | undefined {
  const value = env[name]?.trim();
  return value === "" ? undefined : value;
}

function requireVariable(env: HostContext["env"], name: string): string {
  const value = readVariable(env, name);
  if (value !== undefined) return value;
  throw new CastleError("backup/place", {
    message: `${name} is not set: backups in S3 need an access key`,
    hint: "export AWS_ACCESS_KEY_ID=… AWS_SECRET_ACCESS_KEY=…, and AWS_ENDPOINT_URL_S3=https://… for your own server",
    details: { lacksKey: true },
  });
}

/** @param claims those that the cluster has now */
export function summarizeBackups(listing: BackupListing, claims: readonly ClaimState[]): BackupsExamination {
  if ("unreachable" in listing) return listing;
  const { place } = listing;
  // Those that are newer than the first are another cluster's.
  const backups = listing.backups.filter(({ taken }) => taken <= (listing.backups[0]?.taken ?? taken));
  const proofs = backups.flatMap(({ proof }) => (proof === undefined ? [] : Date.parse(proof.at)));
  const proved = backups.find(({ proof }) => proof !== undefined);
  const lacking = [
    ...(proved?.volumes?.foreign ?? []),
    ...claims.filter(({ verified }) => verified?.backup !== proved?.name),
  ];
  return {
    place,
    newest: backups[0]?.taken,
    lacks: listMissing(backups[0]),
    proved: proved !== undefined,
    provedAt: proved && new Date(Math.max(...proofs)),
    verified: proved && {
      level: proved.proof?.level ?? "cluster",
      lacks: [...new Set([...listMissing(proved), ...lacking.map(({ claim }) => claim)])],
    },
  };
}

function listMissing(backup: StoredBackup | undefined): readonly string[] {
  return backup?.volumes?.missing.map(({ claim, node }) => claim ?? `the volumes on ${node}`) ?? [];
}

/** The arguments for `castle restore` that restore the newest backup; undefined if there is none. */
export async function findNewestBackup(context: CastleContext): Promise<string | undefined> {
  const listing = await listWithinTimeout(context, 0);
  // The storage may respond by the time of the restore.
  if ("unreachable" in listing) return "newest";
  const [newest] = listing.backups;
  if (newest === undefined) return undefined;
  return isOld(newest.taken, context.now()) ? `${newest.name} --allow-old` : newest.name;
}

/** Selects as `preferOwnBackups` does, and warns only once. */
export async function prepareSearch(context: CastleContext) {
  const reader = { hypervisor: nameHypervisor(context.castle), cluster: await readClusterId(context) };
  let { report } = context;
  const select = (stored: readonly StoredBackup[]) => {
    const preferred = preferOwnBackups(
      { ...context, report },
      selectBackups(context, stored),
      reader.cluster,
    );
    report = () => undefined;
    return preferred.map((one) =>
      (one.origin ?? reader).hypervisor === reader.hypervisor ? one : { ...one, isFromOtherHosts: true },
    );
  };
  return { reader, now: context.now(), select };
}

type BackupListing =
  | (NewestBackups & { readonly place: string; readonly copies: readonly StoredCopy[] })
  | { readonly unreachable: string };

/**
 * In the order of `preferOwnBackups`. Each request has a short deadline.
 * @param count how many of them get their `volumes`; by default, all
 * @param forClaims as in `BackupSearch`; without it, there are no `copies`
 */
export async function listWithinTimeout(
  context: CastleContext,
  count = Infinity,
  { forClaims = count === Infinity } = {},
): Promise<BackupListing> {
  const { castle, signal } = context;
  const search = { ...(await prepareSearch(context)), count, forClaims };
  try {
    const storage = cacheReads(openBackupStorage(context, undefined, LOOK_DEADLINE_MS));
    const found = await readNewestBackups({ storage, castle: castle.name }, search);
    const copies = forClaims ? await listCopies(storage, castle.name, found.backups) : [];
    return { ...found, place: storage.description, copies };
  } catch (error) {
    if (error instanceof CastleError && !signal.aborted) return { unreachable: error.message };
    throw error;
  }
}
