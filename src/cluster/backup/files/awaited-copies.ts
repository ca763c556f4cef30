import { findFullerCopy, isLackedAt, listCopies, mergeCopies, nameMoved, selectHistory } from "./copies.ts";
import { hasShrunk, nameData } from "./data-loss.ts";
import { parseBackupName } from "../../../formats/backup/file-name.ts";
import { readRecords, removeRecord, writeRecord } from "./kept-copies.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isLab, type Origin } from "../../../formats/backup/origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import { readBackups, type StoredBackup } from "./stored-backups.ts";

/*
 * Retention keeps a snapshot that a claim is waiting for. For example, the owner restores the oldest of seven backups, and
 * the restore is interrupted. Without a record in `awaitedBy`, tonight's backup would delete that snapshot.
 */

/** Makes retention keep the snapshot until `endWaiting` is called for the claim, or the owner releases it. */
export async function awaitCopy(
  { storage, castle }: BackupPlace,
  copy: StoredCopy,
  claim: string,
): Promise<void> {
  // Retention leaves renamed backups and those of unknown origin alone.
  if (parseBackupName(copy.backup) === undefined || copy.origin === undefined) return;
  const record =
    (await readRecords(storage, castle)).find(({ snapshot }) => snapshot === copy.snapshot) ?? copy;
  await writeRecord(storage, castle, {
    ...record,
    // A snapshot that the owner has released, and now restores, is wanted again.
    decision: record.decision === "released" ? undefined : record.decision,
    awaitedBy: [...new Set([...(record.awaitedBy ?? []), claim])],
  });
}

/** Call this when the restores of these claims have finished, or are canceled. */
export async function endWaiting({ storage, castle }: BackupPlace, claims: readonly string[]): Promise<void> {
  for (const { awaitedBy = [], ...record } of await readRecords(storage, castle)) {
    const others = awaitedBy.filter((claim) => !claims.includes(claim));
    if (others.length === awaitedBy.length) continue;
    if (others.length > 0) await writeRecord(storage, castle, { ...record, awaitedBy: others });
    else if (await hasOtherPurpose(storage, record)) await writeRecord(storage, castle, record);
    else await removeRecord(storage, castle, record);
  }
}

/** The record also holds a decision or a loss, or is all that describes the snapshot now that its backup is deleted. */
async function hasOtherPurpose(storage: BackupPlace["storage"], record: StoredCopy): Promise<boolean> {
  if (record.decision !== undefined || record.lostAt !== undefined) return true;
  return (await storage.list()).every(({ name }) => name !== record.backup);
}

/**
 * Notices a claim that has moved to other hosts without its data. Call this before a backup is stored.
 *
 * For example, photos had 900 files on the former hosts, and its first backup on the new hosts has none. The last full copy
 * then gets the entry "photos on proxmox:new" in `awaitedBy`, which keeps it and reports the loss. The entry is removed when
 * a backup has the files again.
 *
 * Only the first copy on the new hosts is compared. The former hosts' backups never expire, so a later comparison would
 * report files that the owner deletes next year.
 */
export async function awaitFormerCopies(
  place: BackupPlace,
  backup: Pick<StoredBackup, "name" | "taken" | "volumes"> & { readonly origin: Origin },
): Promise<void> {
  const { storage, castle } = place;
  const { origin: writer } = backup;
  const copies = await listCopies(storage, castle, await readBackups(storage, castle));
  for (const current of mergeCopies([backup])) {
    const entry = nameMoved(current, writer);
    const earlier = copies.filter((copy) => nameData(copy) === nameData(current));
    const awaited = earlier.find((copy) => isLackedAt(copy, writer));
    const hasReturned = awaited !== undefined && !hasShrunk(current, awaited);
    if (hasReturned) await endWaiting(place, [entry]);
    const isFirstOnTheseHosts = selectHistory(earlier, current).length === 0;
    if (!isFirstOnTheseHosts) continue;
    // A lab only rehearses with the backups of real hosts.
    const last = earlier.find(
      ({ origin }) => origin?.cluster === writer.cluster && isLab(origin) === isLab(writer),
    );
    const fuller = last && findFullerCopy(selectHistory(earlier, last), current);
    if (fuller !== undefined) await awaitCopy(place, { ...fuller.copy, lostAt: undefined }, entry);
  }
}
