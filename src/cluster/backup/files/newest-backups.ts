import pMap from "p-map";
import { proofFileName } from "../../../formats/backup/file-name.ts";
import { readRecords } from "./kept-copies.ts";
import { hasWrongDate, sortByDate } from "./order.ts";
import { measureDistance, type Reader } from "./origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import {
  type Catalog,
  isReplaced,
  openCatalog,
  PARALLEL_READS,
  readFileless,
  type StoredBackup,
} from "./stored-backups.ts";

export interface BackupSearch {
  readonly reader: Reader;
  readonly now: Date;
  /** How many backups get their `volumes`. */
  readonly count: number;
  /** Also reads what a claim's state needs: the newest verified backup, and the origins of kept snapshots. */
  readonly forClaims?: boolean;
  /** Chooses among the backups, which it gets newest first, and puts the preferred ones first. */
  readonly select: (backups: readonly StoredBackup[]) => readonly StoredBackup[];
}

export interface NewestBackups {
  /** Older ones may be left out, or lack their `volumes` and `proof`. */
  readonly backups: readonly StoredBackup[];
  /** With `forClaims`: the reader's own misdated ones, which may have a claim's only copy. */
  readonly skipped?: readonly StoredBackup[];
  /** Set if the volumes of backups before this time were not all read. */
  readonly unreadBefore?: Date | undefined;
}

/**
 * Reads backups, newest first, until it has `count` of the reader's own, and at least one. If there are fewer, it reads
 * the origin of every backup.
 * @param place with `forClaims`, its storage should come from `cacheReads`
 */
export async function readNewestBackups(place: BackupPlace, search: BackupSearch): Promise<NewestBackups> {
  const { reader, now, count, forClaims = false, select } = search;
  const catalog = await openCatalog(place.storage, place.castle);
  // The search goes by the names, so it does not stop at one with a wrong date. Nor does it stop at a save.
  const isOwn = (backup: StoredBackup) =>
    backup.origin !== undefined &&
    backup.origin.save === undefined &&
    measureDistance(backup.origin, reader) === 0 &&
    !hasWrongDate(backup, now);
  const wanted = forClaims && (await keepsOtherOrigins(place, reader)) ? Infinity : Math.max(count, 1);
  const [newest, verified] = await Promise.all([
    readUntil(catalog.backups, catalog.addOrigin, isOwn, wanted),
    forClaims ? readVerified(catalog, isOwn) : [],
  ]);
  const read = new Map([...newest, ...verified].map((backup) => [backup.name, backup]));
  const selected = select(sortByDate([...read.values()].filter((backup) => !isReplaced(backup))));
  // A save has only some volumes, so it does not count.
  const detailed = count === 0 ? 0 : count + selected.filter(({ origin }) => origin?.save).length;
  const proved = selected.find(({ proof }) => proof !== undefined);
  const backups = await pMap(
    [...selected.entries()],
    async ([index, backup]) =>
      index < detailed || backup === proved ? catalog.addProof(await catalog.addVolumes(backup)) : backup,
    { concurrency: PARALLEL_READS },
  );
  const others = newest.filter(({ name }) => forClaims && selected.every((one) => one.name !== name));
  const own = others.filter(
    (one) => one.origin && !isReplaced(one) && measureDistance(one.origin, reader) === 0,
  );
  const isComplete = newest.length === catalog.backups.length && backups.length <= detailed;
  const unreadBefore = isComplete ? undefined : (backups.slice(0, detailed).at(-1)?.taken ?? now);
  return {
    backups,
    skipped: await pMap(own, catalog.addVolumes, { concurrency: PARALLEL_READS }),
    unreadBefore,
  };
}

/** Whether a backup that was not read may have this claim. */
export function mayBeUnread(
  { unreadBefore }: Pick<NewestBackups, "unreadBefore">,
  {
    request,
  }: { readonly request?: { readonly metadata: { readonly creationTimestamp?: string | undefined } } },
): boolean {
  return unreadBefore !== undefined && new Date(request?.metadata.creationTimestamp ?? 0) < unreadBefore;
}

/** Whether a kept snapshot is from another origin. `listCopies` finds it only if a backup of that origin was read. */
async function keepsOtherOrigins({ storage, castle }: BackupPlace, reader: Reader): Promise<boolean> {
  const kept = await Promise.all([readRecords(storage, castle), readFileless(storage, castle)]);
  return kept.flat().some(({ origin }) => origin !== undefined && measureDistance(origin, reader) > 0);
}

/** The verified backups back to the reader's own newest one, and older ones that were verified after it. */
async function readVerified(
  { backups, files, addOrigin, addProof }: Catalog,
  isOwn: (backup: StoredBackup) => boolean,
): Promise<readonly StoredBackup[]> {
  const read = async (backup: StoredBackup) => addProof(await addOrigin(backup));
  const isProved = (backup: StoredBackup) => isOwn(backup) && backup.proof !== undefined;
  // The listing shows which backups have a record, and when it was written.
  const candidates = backups.filter(({ name }) => files.has(proofFileName(name)));
  const newest = await readUntil(candidates, read, isProved, 1);
  const provedAt = Date.parse(newest.find(isProved)?.proof?.at ?? "");
  const later = candidates
    .slice(newest.length)
    .filter(({ name }) => (files.get(proofFileName(name))?.modified ?? Infinity) > provedAt);
  return [...newest, ...(await pMap(later, read, { concurrency: PARALLEL_READS }))];
}

/** Reads in growing batches, until `count` of the results match. */
async function readUntil(
  backups: readonly StoredBackup[],
  read: (backup: StoredBackup) => Promise<StoredBackup>,
  matches: (backup: StoredBackup) => boolean,
  count: number,
): Promise<readonly StoredBackup[]> {
  let results: readonly StoredBackup[] = [];
  while (results.length < backups.length && results.filter(matches).length < count) {
    const batch = backups.slice(results.length, 2 * results.length + count);
    results = [...results, ...(await pMap(batch, read, { concurrency: PARALLEL_READS }))];
  }
  return results;
}
