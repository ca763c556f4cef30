import pMap from "p-map";
import { newestFileName, proofFileName } from "../../../formats/backup/file-name.ts";
import { sortNewestFirst } from "../../../formats/backup/order.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import { isSelectable, type Reader, sortByOrigin } from "./origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import {
  type Catalog,
  isReplaced,
  listDescribed,
  openCatalog,
  PARALLEL_READS,
  type StoredBackup,
} from "./stored-backups.ts";
import { listCopies, type StoredCopy } from "./copies.ts";

export interface BackupSearch {
  readonly reader: Reader;
  /** How many backups get their `volumes`. */
  readonly count: number;
  /** Also reads the newest verified backup, and the `copies`. */
  readonly forClaims?: boolean;
}

export interface ReadBackups {
  readonly reader: Reader;
  readonly copies: readonly StoredCopy[];
  /** Older ones may be left out, or lack their `volumes` and `proof`. */
  readonly backups: readonly StoredBackup[];
  /** The newest of all that were read, even if the reader does not choose it. */
  readonly latest?: StoredBackup | undefined;
  /** Set if the volumes of backups before this time were not all read. */
  readonly unreadBefore?: Date | undefined;
}

/** Leaves out the backups that only their name selects: those of labs, and of overwritten data. The nearest lineage comes first. */
export function selectBackups(backups: readonly StoredBackup[], reader: Reader): readonly StoredBackup[] {
  const anyId = { ...reader, clusters: [] };
  return sortByOrigin(
    backups.filter((one) => isSelectable(one.origin, anyId) && !isReplaced(one)),
    reader,
  );
}

/**
 * Reads backups, newest first, until it has `count` of the reader's own, and at least one. If there are fewer, it reads
 * the origin of every backup. The result is from `selectBackups`.
 * @param place with `forClaims`, its storage should come from `cacheReads`
 */
export async function readNewestBackups(place: BackupPlace, search: BackupSearch): Promise<ReadBackups> {
  const { reader, count, forClaims = false } = search;
  const catalog = await openCatalog(place.storage, place.castle);
  // The search goes by the names. It does not stop at a save, or at a name that 0.6.0 has found to be wrong.
  const isOwn = ({ origin }: StoredBackup) =>
    origin !== undefined &&
    (reader.lineage === undefined
      ? origin.hypervisor === reader.hypervisor
      : origin.lineage === reader.lineage) &&
    (origin.save ?? origin.taken) === undefined;
  const marked = catalog.backups.filter(({ name }) => catalog.files.has(newestFileName(name)));
  const [newest, ...others] = await Promise.all([
    readUntil(catalog.backups, catalog.addOrigin, isOwn, Math.max(count, 1)),
    Promise.all(marked.map(catalog.addOrigin)),
    forClaims ? readVerified(catalog, isOwn) : [],
  ]);
  const read = sortNewestFirst([
    ...new Map([newest, ...others].flat().map((one) => [one.name, one])).values(),
  ]);
  const selected = selectBackups(read, reader);
  // A save has only some volumes, so it does not count.
  const detailed = count === 0 ? 0 : count + selected.filter(({ origin }) => origin?.save).length;
  const proved = selected.find(({ proof }) => proof !== undefined);
  const backups = await pMap(
    [...selected.entries()],
    async ([index, backup]) =>
      index < detailed || backup === proved ? catalog.addProof(await catalog.addVolumes(backup)) : backup,
    { concurrency: PARALLEL_READS },
  );
  const isComplete = newest.length === catalog.backups.length && backups.length <= detailed;
  const unreadBefore = isComplete ? undefined : (backups.slice(0, detailed).at(-1)?.taken ?? new Date());
  const copies = forClaims ? await listCopies(place.storage, place.castle, backups) : [];
  return { reader, backups, copies, latest: read.find((one) => !isReplaced(one)), unreadBefore };
}

/**
 * Lets `readNewestBackups` find a new backup that does not have the last name, because its clock or an earlier one was wrong.
 * @param catalog from before that backup
 */
export async function markNewest(
  { storage }: BackupPlace,
  catalog: Catalog,
  { name, origin }: { readonly name: string; readonly origin: Origin },
): Promise<void> {
  if (catalog.backups.some((other) => other.name > name))
    await storage.write(newestFileName(name), Buffer.of());
  for (const marked of listDescribed(catalog, newestFileName)) {
    const former = await catalog.addOrigin({ ...marked, taken: new Date(0), proof: undefined });
    if ((former.origin ?? origin).lineage === origin.lineage)
      await storage.remove(newestFileName(marked.name));
  }
}

/** Whether a backup that was not read may have a claim that was created at this time. */
export function mayBeUnread({ unreadBefore }: ReadBackups, created: string | undefined): boolean {
  return unreadBefore !== undefined && new Date(created ?? 0) < unreadBefore;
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
