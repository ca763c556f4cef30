import { parseBackupName } from "./file-name.ts";
import { readRecords, removeRecord, type StoredCopy, writeRecord } from "./kept-copies.ts";
import type { BackupPlace } from "./rotated-secrets.ts";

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
