import { findFullerCopy, isLackedAt, listCopies, mergeCopies, nameMoved, selectHistory } from "./copies.ts";
import { hasShrunk, nameData } from "./data-loss.ts";
import { parseBackupName } from "./file-name.ts";
import { readRecords, removeRecord, type StoredCopy, writeRecord } from "./kept-copies.ts";
import { isLab, type Origin } from "./origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import { readBackups, type StoredBackup } from "./stored-backups.ts";

/*
 * Backups go on while a claim is restored, and after that was interrupted. Without a record, the next one would delete
 * the snapshot of an owner who has chosen the oldest backup.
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
    decision: record.decision === "released" ? undefined : record.decision,
    awaitedBy: [...new Set([...(record.awaitedBy ?? []), claim])],
  });
}

/** Call this when the restores of these claims have finished, or are canceled. */
export async function endWaiting({ storage, castle }: BackupPlace, claims: readonly string[]): Promise<void> {
  for (const { awaitedBy = [], ...record } of await readRecords(storage, castle)) {
    const others = awaitedBy.filter((claim) => !claims.includes(claim));
    if (others.length === awaitedBy.length) continue;
    const isNeeded =
      others.length > 0 ||
      (record.decision ?? record.lostAt) !== undefined ||
      (await storage.list()).every(({ name }) => name !== record.backup);
    await (isNeeded
      ? writeRecord(storage, castle, { ...record, awaitedBy: others.length > 0 ? others : undefined })
      : removeRecord(storage, castle, record));
  }
}

/**
 * Call this before a backup is stored. A claim's first copy on new hosts is compared with those from the former ones, and
 * awaits their data if it lacks that. Later copies are not: the former backups never expire, or their cluster still runs.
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
    const lacked = earlier.find((copy) => isLackedAt(copy, writer));
    if (lacked !== undefined && !hasShrunk(current, lacked)) await endWaiting(place, [entry]);
    if (selectHistory(earlier, current).length > 0) continue;
    // A lab only rehearses with the backups of real hosts.
    const last = earlier.find(
      ({ origin }) => origin?.cluster === writer.cluster && isLab(origin) === isLab(writer),
    );
    const fuller = last && findFullerCopy(selectHistory(earlier, last), current);
    if (fuller !== undefined) await awaitCopy(place, { ...fuller.copy, lostAt: undefined }, entry);
  }
}
