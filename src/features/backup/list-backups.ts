import { resolve } from "node:path";
import { listClaims, type BackupClaim } from "../../cluster/backup/files/claims.ts";
import { listCopies, listLosses, type StoredCopy, type DataLoss } from "../../cluster/backup/files/copies.ts";
import { parseBackupName } from "../../formats/backup/file-name.ts";
import { isSameOrigin } from "../../cluster/backup/files/origin.ts";
import { planRetention } from "../../cluster/backup/files/retention.ts";
import { readBackups, type StoredBackup } from "../../cluster/backup/files/stored-backups.ts";
import { openBackupStorage, openStorageAt } from "../../cluster/backup/open-storage.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import type { BackupVolumes } from "../../formats/backup/contents.ts";
import type { BackupPlace } from "../../cluster/backup/files/rotated-secrets.ts";

export interface BackupList {
  readonly castle: string;
  readonly place: string;
  readonly backups: readonly (StoredBackup & { readonly missingCopies: readonly StoredCopy[] })[];
  readonly newest: {
    readonly claims: readonly BackupClaim[];
    readonly missing: BackupVolumes["missing"];
  };
  readonly kept: readonly StoredCopy[];
  readonly losses: readonly DataLoss[];
}

/**
 * Reads the backups of a location, newest first. It needs no key and no cluster.
 * @throws CastleError backup/place, backup/not-found
 */
export async function listBackups(
  context: HostContext,
  file: string,
  from: string | undefined,
): Promise<BackupList> {
  const { castle, storage } = await openListing(context, file, from);
  const stored = await readBackups(storage, castle);
  const copies = await listCopies(storage, castle, stored);
  const kept = stored
    .flatMap(({ origin }) => origin ?? [])
    .filter((origin, index, all) => all.findIndex((one) => isSameOrigin(one, origin)) === index)
    .flatMap((writer) => planRetention(stored, { writer, retention: {}, now: context.now() }, copies).kept);
  const backups = stored.map((backup) =>
    Object.assign(backup, {
      missingCopies: copies.filter((copy) => copy.backup === backup.name && copy.isMissing),
    }),
  );
  const {
    name,
    volumes,
    missingCopies = [],
  } = backups.find(({ origin }) => origin?.save === undefined) ?? {};
  const newest = {
    claims: listClaims(volumes).filter(({ claim }) =>
      missingCopies.every((copy) => copy.claim !== claim && !copy.covers?.includes(claim)),
    ),
    missing: [
      ...(volumes?.missing ?? []),
      ...missingCopies.map((copy) => ({ ...copy, reason: `${castle}.volumes lacks its snapshot` })),
    ],
  };
  // A later save that lacks a claim says nothing about it.
  const isCurrent = (copy: StoredCopy) =>
    copy.backup === name && copies.find(({ claim }) => claim === copy.claim)?.snapshot === copy.snapshot;
  return {
    castle,
    place: storage.description,
    backups,
    newest,
    kept: kept.filter((copy) => !isCurrent(copy)),
    losses: listLosses(copies, name),
  };
}

/** With --from, castle.yaml may be missing: the cluster's name is then taken from the file names. */
export async function openListing(
  context: HostContext,
  file: string,
  from: string | undefined,
): Promise<BackupPlace> {
  if (from === undefined || (await exists(resolve(context.cwd, file)))) {
    const castleContext = await loadCastle(context, file);
    return { castle: castleContext.castle.name, storage: openBackupStorage(castleContext, from) };
  }
  const storage = openStorageAt(context, from, context.cwd);
  const names = new Set((await storage.list()).flatMap(({ name }) => parseBackupName(name)?.castle ?? []));
  const [castle] = names;
  if (castle !== undefined && names.size === 1) return { castle, storage };
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has ${castle === undefined ? "no backups" : `backups of several clusters: ${[...names].join(", ")}`}`,
    hint: "check the location, or select a cluster with -f FILE",
  });
}
