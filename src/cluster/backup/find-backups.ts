import { basename, dirname, resolve } from "node:path";
import type { BackupsExamination } from "./files/examination.ts";
import { type ReadBackups, readNewestBackups } from "./files/newest-backups.ts";
import { isOld } from "./files/restorable.ts";
import { type BackupLocation, openStoredBackup } from "./files/rotated-secrets.ts";
import { cacheReads } from "../../clients/storage/listed-files.ts";
import { findLastDrill, type StoredBackup } from "./files/stored-backups.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { exists } from "../../support/exists.ts";
import { quoteForShell } from "../../support/quote.ts";
import { assertAccepted, locateFolder } from "./location/folder.ts";
import type { CastleContext, HostContext } from "../context/context.ts";
import { loadUserIdentity, openSecretStore } from "../secrets/secret-store.ts";
import { describeForeign, describeOrigin, type Reader } from "./files/origin.ts";
import { isNewer } from "../../formats/backup/order.ts";
import { nameHypervisor } from "../../formats/backup/origin.ts";
import type { Lineage } from "../../formats/backup/lineage.ts";
import { readReader } from "./lineage/lineage.ts";
import { findStaleLocation } from "./lineage/stale-location.ts";
import type { ClaimState } from "../volumes/documents.ts";
import { LOOK_DEADLINE_MS, openBackupStorage, openStorageAt, withStoredAccess } from "./open-storage.ts";
import type { BackupContents } from "../../formats/backup/contents.ts";

export type { BackupLocation, ReadBackups };

export interface FoundBackup extends BackupLocation {
  /** An argument for `castle restore` that means the same backup later, from any folder. */
  readonly argument: string;
}

/** Finds a backup by the path or address of its file, which needs no spec. @throws CastleError backup/place */
export async function findBackupFile(context: HostContext, backup: string): Promise<FoundBackup | undefined> {
  const { cwd } = context;
  if (backup === "newest") return undefined;
  const found = (path: string) => ({
    storage: openStorageAt(context, dirname(path), cwd),
    name: basename(path),
    argument: quoteForShell(path),
  });
  const file = locateFolder(context, backup, cwd);
  if (file.isRemote === true) return found(backup);
  if (await exists(resolve(cwd, backup))) {
    const { problem, isRefused } = locateFolder(context, dirname(backup), cwd);
    if (problem !== undefined && isRefused !== true) context.report({ type: "warning", ...problem });
    return found(resolve(cwd, backup));
  }
  assertAccepted(file);
  return (await exists(file.path)) ? found(file.path) : undefined;
}

/**
 * Finds a backup by its name in the cluster's storage, or as `newest`.
 * @param prefersWhole `newest` is a save only if there is no other backup
 * @throws CastleError backup/place, backup/not-found
 */
export async function findBackup(
  context: CastleContext,
  backup: string,
  from: string | undefined,
  { prefersWhole = false } = {},
): Promise<FoundBackup> {
  const { castle } = context;
  const storage = openBackupStorage(context, from);
  const found = (name: string) => ({
    storage,
    name,
    argument: from === undefined ? name : `${name} --from ${quoteForShell(from)}`,
  });
  if (backup !== "newest") return found(backup);
  const reader = await identifyReader(context);
  const listed = await readNewestBackups({ storage, castle: castle.name }, { reader, count: 0 });
  warnOfOrigin(context, listed);
  const { backups } = listed;
  const newest = backups.find(({ origin }) => !prefersWhole || origin?.save === undefined) ?? backups[0];
  if (newest !== undefined) return found(newest.name);
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has no backup of cluster ${castle.name}`,
    hint: "castle backup creates one; use --from PLACE for another location",
  });
}

/** Warns if the reader passes over a newer backup, or has none of its own. */
function warnOfOrigin({ report }: CastleContext, { backups: [chosen], latest, reader }: ReadBackups): void {
  if (latest?.origin !== undefined && latest.name !== chosen?.name) {
    const message = `${latest.name} is the newest backup, but is passed over: it is from another origin, ${describeOrigin(latest.origin)}`;
    report({ type: "warning", message, hint: "to use it, specify its name" });
  }
  const foreign = reader.lineage && describeForeign(chosen?.origin, reader);
  if (foreign) {
    const message = `The newest backup, ${chosen?.name}, is from another origin, ${foreign}`;
    const hint = "this is expected after a move; castle backup list shows the origins";
    report({ type: "warning", message, hint });
  }
}

/** It has no lineage if the secrets are missing or cannot be read. Never creates an age identity. */
export async function identifyReader(context: CastleContext): Promise<Reader> {
  const read = async () => {
    await loadUserIdentity(context, "The secret store");
    return readReader({ ...context, store: context.urgentStore ?? openSecretStore(context) });
  };
  return (await read().catch(ignoreFailure)) ?? { hypervisor: nameHypervisor(context.castle), clusters: [] };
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

export async function decryptBackup(context: HostContext, file: BackupLocation): Promise<BackupContents> {
  return openStoredBackup(file, await readBackup(file), await loadUserIdentity(context, file.name));
}

/** @param claims those that the cluster has now */
export function summarizeBackups(listing: BackupListing, claims: readonly ClaimState[]): BackupsExamination {
  if ("unreachable" in listing) return listing;
  const { place } = listing;
  // A save has only some volumes. Those that a restored copy has written since are not this cluster's.
  const [first] = listing.backups;
  const backups = listing.backups.filter(
    (one) => one.origin?.save === undefined && !isNewer(one, first ?? one),
  );
  const checked = backups.find(({ proof, failure }) => (proof ?? failure) !== undefined);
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
    failed: checked?.failure && checked.name,
    proved: proved !== undefined,
    provedAt: proved && new Date(Math.max(...proofs)),
    drill: findLastDrill(backups, backups[0]?.name),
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

export type BackupListing = (ReadBackups & { readonly place: string }) | { readonly unreachable: string };

export interface ListingOptions {
  /** As in `BackupSearch`; without it, there are no `copies`. */
  readonly forClaims?: boolean;
  /** What the running cluster remembers. A location that lacks its last backup counts as unreachable. */
  readonly cluster?: Promise<{ readonly lineage?: Lineage | undefined; readonly unreachable?: string }>;
}

/**
 * In the order of `selectBackups`. Each request has a short deadline.
 * @param count how many of them get their `volumes`; by default, all
 */
export async function listWithinTimeout(
  context: CastleContext,
  count = Infinity,
  { forClaims = count === Infinity, cluster }: ListingOptions = {},
): Promise<BackupListing> {
  const { castle, signal } = context;
  const reader = await identifyReader(context);
  try {
    const storage = cacheReads(
      openBackupStorage(await withStoredAccess(context), undefined, LOOK_DEADLINE_MS),
    );
    const place = { storage, castle: castle.name };
    const found = await readNewestBackups(place, { reader, count, forClaims });
    const stale = await findStaleLocation(place, (await cluster)?.lineage);
    if (stale !== undefined) return { unreachable: `${stale.message}; ${stale.hint}` };
    warnOfOrigin(context, found);
    return { ...found, place: storage.description };
  } catch (error) {
    if (error instanceof CastleError && !signal.aborted) return { unreachable: error.message };
    throw error;
  }
}
