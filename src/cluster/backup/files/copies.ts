import type { BackupStorage } from "../../../clients/storage/storage.ts";
import type { BackupContents, HeldVolume } from "../../../formats/backup/contents.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isNewer, sortNewestFirst } from "../../../formats/backup/order.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";
import { formatBytes } from "../../../support/format.ts";
import { readRecords } from "./kept-copies.ts";
import { isReplaced, readBackups, readFileless, type StoredBackup } from "./stored-backups.ts";
import type { BackupPlace } from "./rotated-secrets.ts";

export type { StoredCopy };

export interface LocationContents {
  readonly backups: readonly StoredBackup[];
  readonly copies: readonly StoredCopy[];
}

/** All backups and snapshots of a location, whoever has written them. Newest first. */
export async function readLocation({ storage, castle }: BackupPlace): Promise<LocationContents> {
  const backups = await readBackups(storage, castle);
  return { backups, copies: await listCopies(storage, castle, backups) };
}

/** The snapshots of these backups, and all that are kept apart from theirs. Newest first. */
export async function listCopies(
  storage: BackupStorage,
  castle: string,
  backups: readonly StoredBackup[],
): Promise<readonly StoredCopy[]> {
  const [records, fileless, files] = await Promise.all([
    readRecords(storage, castle),
    readFileless(storage, castle),
    storage.list(`${repositoryFolder(castle)}/snapshots`),
  ]);
  const stored = new Set(files.map(({ name }) => name));
  const names = new Set(backups.map(({ name }) => name));
  // A renamed backup may have the last full copy. If the newest one is gone, the owner may have deleted it on purpose.
  const isFollowed = (one: StoredBackup) =>
    sortNewestFirst([one, ...backups.filter(({ origin }) => origin?.lineage === one.origin?.lineage)])[0] !==
    one;
  const renamed = mergeCopies(
    fileless.filter((one) => !names.has(one.name) && !isReplaced(one) && isFollowed(one)),
  ).filter(({ snapshot }) => stored.has(snapshot));
  const renamedIds = new Set(renamed.map(({ snapshot }) => snapshot));
  const failures = new Map(backups.map(({ name, failure }) => [name, failure?.claims]));
  return mergeCopies(
    backups.filter((one) => !isReplaced(one)),
    [...renamed, ...records],
  ).map((copy) => ({
    ...copy,
    ...(!stored.has(copy.snapshot) && { isMissing: true }),
    ...(renamedIds.has(copy.snapshot) && { isRenamed: true }),
    ...(failures.get(copy.backup)?.includes(copy.claim) === true && { hasFailed: true }),
  }));
}

export interface ListedBackup extends Pick<StoredBackup, "name" | "taken" | "volumes"> {
  readonly origin?: Origin | undefined;
}

/** Newest first. A record takes the place of the entry in its backup's list. */
export function mergeCopies(
  backups: readonly ListedBackup[],
  records: readonly StoredCopy[] = [],
): readonly StoredCopy[] {
  const listed = backups.flatMap(({ name: backup, taken, origin, volumes }) => {
    const about = { taken: taken.toISOString(), backup, origin };
    return (volumes?.held ?? []).map((held) => ({ ...held, ...about }));
  });
  const copies = new Map([...listed, ...records].map((copy) => [`${copy.backup} ${copy.claim}`, copy]));
  return sortNewestFirst([...copies.values()]);
}

/** Replaces the backup's entries with those of its own list, which, unlike the one next to it, is authenticated. */
export function authenticate(
  copies: readonly StoredCopy[],
  { name, origin }: Pick<ListedBackup, "name" | "origin">,
  { manifest: { taken, volumes } }: BackupContents,
): readonly StoredCopy[] {
  const marks = new Map(copies.flatMap((copy) => (copy.backup === name ? [[copy.snapshot, copy]] : [])));
  const own = (volumes?.held ?? []).map((held) => ({
    ...marks.get(held.snapshot),
    ...held,
    taken,
    backup: name,
    origin,
  }));
  return sortNewestFirst([...own, ...copies.filter(({ backup }) => backup !== name)]);
}

/** Whether a later backup has read the copy's disk, and has not found the claim there. */
export function isDeleted(copy: StoredCopy, backups: readonly StoredBackup[]): boolean {
  return backups.some((backup) => {
    const { disks = [], held = [], missing = [], foreign = [] } = backup.volumes ?? {};
    const named = [...held, ...missing, ...foreign.filter(({ excluded }) => excluded === true)];
    const isAbsent =
      disks.includes(copy.disk) && named.every(({ claim = copy.claim }) => claim !== copy.claim);
    return isAbsent && isNewer(backup, copy);
  });
}

/** "12 files (2.9 MiB)" */
export function describeSize({ files, bytes, own }: HeldVolume): string {
  const rest =
    own === undefined ? "" : `; ${own.files} with ${formatBytes(own.bytes)} outside other volumes' folders`;
  return `${files} file${files === 1 ? "" : "s"} (${formatBytes(bytes)}${rest})`;
}
