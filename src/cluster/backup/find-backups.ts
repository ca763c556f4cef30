import { basename, dirname, resolve } from "node:path";
import { listCopies, type StoredCopy } from "./files/copies.ts";
import type { BackupsExamination } from "./files/examination.ts";
import { type NewestBackups, readNewestBackups } from "./files/newest-backups.ts";
import { isOld } from "./files/restorable.ts";
import { openStoredBackup } from "./files/rotated-secrets.ts";
import { cacheReads } from "../../clients/storage/listed-files.ts";
import type { BackupStorage } from "../../clients/storage/storage.ts";
import { findLastDrill, isReplaced, type StoredBackup } from "./files/stored-backups.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { exists } from "../../support/exists.ts";
import type { Secret } from "../../support/secret.ts";
import { quoteForShell } from "../../support/quote.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import { assertAccepted, locateFolder } from "./location/folder.ts";
import type { CastleContext, HostContext } from "../context/context.ts";
import { loadUserIdentity, openSecretStore } from "../secrets/secret-store.ts";
import { describeOrigin, isSelectable, measureDistance, sortByOrigin, type Reader } from "./files/origin.ts";
import { nameHypervisor } from "../../formats/backup/origin.ts";
import { putMisdatedLast, selectOrdered, sortByDate } from "./files/order.ts";
import type { ClaimState } from "../volumes/documents.ts";
import { LOOK_DEADLINE_MS, openBackupStorage, openStorageAt } from "./open-storage.ts";
import type { BackupContents } from "../../formats/backup/contents.ts";

export interface BackupLocation {
  readonly storage: BackupStorage;
  /** The file's name there. */
  readonly name: string;
  /** Opens this one file without an identity. Only the command that has written the file has it. */
  readonly fileKey?: Secret | undefined;
}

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
  const search = await prepareSearch(context);
  const select = (stored: readonly StoredBackup[]) => {
    const preferred = search.select(stored);
    if (stored[0] !== undefined && preferred.every(({ name }) => name !== stored[0]?.name)) {
      const message = `${stored[0].name} does not count as the newest backup: it is from a lab, or was dated in the future`;
      context.report({ type: "warning", message, hint: "to use it, specify its name" });
    }
    return preferred;
  };
  const place = { storage, castle: castle.name };
  const { backups } = await readNewestBackups(place, { ...search, select, count: 0 });
  const newest = backups.find(({ origin }) => !prefersWhole || origin?.save === undefined) ?? backups[0];
  if (newest !== undefined) return found(newest.name);
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has no backup of cluster ${castle.name}`,
    hint: "castle backup creates one; use --from PLACE for another location",
  });
}

/**
 * Leaves out the backups that only their name selects: other clusters', misdated ones, and those of overwritten data.
 * Of the rest, the cluster's own come first.
 * @param cluster this cluster's ID, if it is known
 */
export function selectBackups(
  { castle, now }: Pick<CastleContext, "castle" | "now">,
  backups: readonly StoredBackup[],
  cluster?: string,
): readonly StoredBackup[] {
  const reader = { hypervisor: nameHypervisor(castle), cluster };
  const selectable = backups.filter((one) => isSelectable(one.origin, reader) && !isReplaced(one));
  return sortByOrigin(selectOrdered(selectable, now(), reader), reader);
}

/** Puts the cluster's own backups first. Warns if that passes over a newer one, or if it has none of its own. */
export function preferOwnBackups(
  { castle, report }: Pick<CastleContext, "castle" | "report">,
  backups: readonly StoredBackup[],
  cluster: string | undefined,
): readonly StoredBackup[] {
  const reader = { hypervisor: nameHypervisor(castle), cluster };
  const byDate = sortByDate(backups);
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

export async function decryptBackup(context: HostContext, file: BackupLocation): Promise<BackupContents> {
  return openStoredBackup(file, await readBackup(file), await loadUserIdentity(context, file.name));
}

/** @param claims those that the cluster has now */
export function summarizeBackups(listing: BackupListing, claims: readonly ClaimState[]): BackupsExamination {
  if ("unreachable" in listing) return listing;
  const { place } = listing;
  // Those that are newer than the first are another cluster's. A save has only some volumes.
  const backups = listing.backups.filter(
    ({ taken, origin }) => taken <= (listing.backups[0]?.taken ?? taken) && origin?.save === undefined,
  );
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

export interface PreparedSearch {
  readonly reader: Reader;
  readonly now: Date;
  readonly select: (stored: readonly StoredBackup[]) => readonly StoredBackup[];
}

/** Selects as `preferOwnBackups` does, and warns only once. */
export async function prepareSearch(context: CastleContext): Promise<PreparedSearch> {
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

export type BackupListing =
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
    const all = [...found.backups, ...(found.skipped ?? [])];
    const copies = forClaims ? await listCopies(storage, castle.name, all) : [];
    return {
      ...found,
      place: storage.description,
      copies: putMisdatedLast(copies, found.backups, search.now),
    };
  } catch (error) {
    if (error instanceof CastleError && !signal.aborted) return { unreachable: error.message };
    throw error;
  }
}
