import { resolve } from "node:path";
import { groupBy } from "es-toolkit";
import { listClaims, type BackupClaim } from "../../cluster/backup/files/claims.ts";
import { type DataLoss, listLosses } from "../../cluster/backup/files/choose-copy.ts";
import { readLocation, type StoredCopy } from "../../cluster/backup/files/copies.ts";
import { parseBackupName } from "../../formats/backup/file-name.ts";
import { readAs } from "../../cluster/backup/files/origin.ts";
import { type KeptCopy, planRetention } from "../../cluster/backup/files/retention.ts";
import type { StoredBackup } from "../../cluster/backup/files/stored-backups.ts";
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
  readonly kept: readonly KeptCopy[];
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
  const { backups: stored, copies } = await readLocation({ storage, castle });
  const lineages = new Set([...stored, ...copies].flatMap(({ origin }) => origin?.lineage ?? []));
  const kept = [...lineages].flatMap(
    (lineage) => planRetention(stored, { lineage, retention: {}, now: context.now() }, copies).kept,
  );
  const missing = groupBy(
    copies.filter(({ isMissing }) => isMissing === true),
    ({ backup }) => backup,
  );
  const backups = stored.map((backup) =>
    Object.assign(backup, { missingCopies: missing[backup.name] ?? [] }),
  );
  const {
    name,
    origin,
    volumes,
    missingCopies = [],
  } = backups.find((one) => one.origin?.save === undefined) ?? {};
  const newest = {
    claims: listClaims(volumes).filter(({ claim }) =>
      missingCopies.every((copy) => copy.claim !== claim && !copy.covers?.includes(claim)),
    ),
    missing: [
      ...(volumes?.missing ?? []),
      ...missingCopies.map((copy) => ({ ...copy, reason: `${castle}.volumes lacks its snapshot` })),
    ],
  };
  return {
    castle,
    place: storage.description,
    backups,
    newest,
    kept,
    losses: listLosses(copies, readAs(origin), name),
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
