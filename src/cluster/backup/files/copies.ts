import { formatBytes } from "../../../support/format.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { findLastFull, hasShrunk, nameData } from "./data-loss.ts";
import { readRecords, writeRecord } from "./kept-copies.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isSameOrigin } from "./origin.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { isReplaced, readBackups, readFileless, type StoredBackup } from "./stored-backups.ts";
import type { HintedMessage } from "../../../support/errors/castle-error.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";

export type { StoredCopy };

/** The volumes of these backups, and the snapshots kept on their hypervisors, also under a former cluster ID. Newest first. */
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
  const kept = records.filter(
    (copy) =>
      copy.origin !== undefined &&
      backups.some(
        ({ origin }) => origin?.hypervisor === copy.origin?.hypervisor || isLackedAt(copy, origin),
      ),
  );
  // A renamed backup may have the last full copy. If the newest one is gone, the owner may have deleted it on purpose.
  const renamed = mergeCopies(fileless.filter((one) => !isReplaced(one))).filter(
    ({ backup, origin, snapshot, taken }) =>
      stored.has(snapshot) &&
      backups.every(({ name }) => name !== backup) &&
      backups.some(
        (one) => origin !== undefined && isSameOrigin(one.origin, origin) && one.taken.toISOString() > taken,
      ),
  );
  return mergeCopies(
    backups.filter((one) => !isReplaced(one)),
    [...renamed, ...kept],
  ).map((copy) => ({
    ...copy,
    ...(!stored.has(copy.snapshot) && { isMissing: true }),
    ...(renamed.some(({ snapshot }) => snapshot === copy.snapshot) && { isRenamed: true }),
  }));
}

/** Newest first. */
export function mergeCopies(
  backups: readonly (Pick<StoredBackup, "name" | "taken" | "volumes"> & {
    readonly origin?: (Origin & Pick<StoredCopy, "isMisdated">) | undefined;
  })[],
  records: readonly StoredCopy[] = [],
): readonly StoredCopy[] {
  const listed = backups.flatMap(({ name: backup, taken, origin, volumes }) => {
    const about = {
      taken: taken.toISOString(),
      backup,
      origin,
      ...(origin?.isMisdated && { isMisdated: true }),
    };
    return (volumes?.held ?? []).map((held) => ({ ...held, ...about }));
  });
  const copies = new Map([...listed, ...records].map((copy) => [`${copy.backup} ${copy.claim}`, copy]));
  return [...copies.values()].toSorted((one, other) => other.taken.localeCompare(one.taken));
}

export interface FullerCopy extends HintedMessage {
  readonly copy: StoredCopy;
}

/** The last full copy of the claim, if `chosen` has lost most of its data and the owner has not released it. */
export function findFullerCopy(copies: readonly StoredCopy[], chosen: StoredCopy): FullerCopy | undefined {
  const older = copies.filter((one) => nameData(one) === nameData(chosen) && one.taken < chosen.taken);
  const copy = findLastFull([{ ...chosen, isMissing: false }, ...older]);
  return (
    copy && {
      copy,
      message: `${chosen.claim} has lost most of its data: the backup of ${chosen.taken} has ${describeSize(chosen)}, and that of ${copy.taken} has ${describeSize(copy)}`,
      hint: `castle volumes restore ${copy.claim} --from ${copy.backup} (this replaces the claim's current files; --as NAME keeps them)`,
    }
  );
}

export interface DataLoss {
  readonly claim: string;
  readonly message: string;
  readonly hint: string;
}

/** The entry in `awaitedBy` for a claim that has moved to other hosts without the copy's data. */
export function nameMoved(copy: HeldVolume, { hypervisor }: Origin): string {
  return `${nameData(copy)} on ${hypervisor}`;
}

export function isLackedAt(copy: StoredCopy, origin: Origin | undefined): boolean {
  return origin !== undefined && copy.awaitedBy?.includes(nameMoved(copy, origin)) === true;
}

/**
 * The copies that the owner can release: those of the same cluster, those from which its data comes if it has a new
 * cluster ID, and those that it has lacked since a move.
 */
export function selectHistory(copies: readonly StoredCopy[], newest: StoredCopy): readonly StoredCopy[] {
  const isOwn = ({ origin, disk, snapshot }: StoredCopy) =>
    origin !== undefined &&
    origin.hypervisor === newest.origin?.hypervisor &&
    (origin.cluster === newest.origin.cluster || disk === newest.disk || snapshot === newest.restoredFrom);
  return copies.filter((copy) => isOwn(copy) || isLackedAt(copy, newest.origin));
}

export function findLostCopy(copies: readonly StoredCopy[], newest: StoredCopy): FullerCopy | undefined {
  return findFullerCopy(selectHistory(copies, newest), newest);
}

/** `findLostCopy` as a finding, with a hint for the running claim. */
export function findLoss(copies: readonly StoredCopy[], newest: StoredCopy): DataLoss | undefined {
  const { claim } = newest;
  const found = findLostCopy(copies, newest);
  return (
    found && {
      claim,
      message: found.message,
      hint: `${found.hint}, then castle backup; or, if the data was removed on purpose: castle backup prune --release ${found.copy.claim}`,
    }
  );
}

export function listLosses(copies: readonly StoredCopy[], backup: string | undefined): readonly DataLoss[] {
  return copies.flatMap((copy) => (copy.backup === backup && findLoss(copies, copy)) || []);
}

/**
 * Call this after the owner has restored snapshots to their own claims. If newer copies are larger, they are still kept, but
 * the difference is not reported as a loss. A restored snapshot is no longer released.
 * @param hypervisor of the cluster that has the claim, as in `Origin`
 */
export async function noteRestore(
  { storage, castle }: { readonly storage: BackupStorage; readonly castle: string },
  hypervisor: string,
  restored: readonly HeldVolume[],
): Promise<void> {
  const copies = await listCopies(storage, castle, await readBackups(storage, castle));
  const sources = copies.filter(({ snapshot }) => restored.some((one) => one.snapshot === snapshot));
  for (const source of sources.filter(({ decision }) => decision !== undefined))
    await writeRecord(storage, castle, { ...source, decision: undefined });
  for (const copy of copies) {
    const source = sources.find((one) => nameData(one) === nameData(copy) && one.taken < copy.taken);
    const isOpen = copy.origin?.hypervisor === hypervisor && copy.decision === undefined;
    if (source !== undefined && isOpen && hasShrunk(source, copy))
      await writeRecord(storage, castle, { ...copy, decision: "replaced" });
  }
}

/** "12 files (2.9 MiB)" */
export function describeSize({ files, bytes, own }: HeldVolume): string {
  const rest =
    own === undefined ? "" : `; ${own.files} with ${formatBytes(own.bytes)} outside other volumes' folders`;
  return `${files} file${files === 1 ? "" : "s"} (${formatBytes(bytes)}${rest})`;
}
