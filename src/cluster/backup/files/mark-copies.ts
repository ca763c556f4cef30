import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { parseBackupName } from "../../../formats/backup/file-name.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isLab, type Origin } from "../../../formats/backup/origin.ts";
import { chooseCopy } from "./choose-copy.ts";
import { type ListedBackup, listCopies, mergeCopies } from "./copies.ts";
import { findLost, hasLostMost, hasShrunk, isLostIn, isWiped, nameData, NOT_LOST } from "./data-loss.ts";
import { isMarked, readRecords, removeRecord, writeRecord } from "./kept-copies.ts";
import { DISTANCE, measureDistance, readAs, type Reader } from "./origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import { readBackups } from "./stored-backups.ts";

/* Records in NAME.kept what has happened to a snapshot's data: the claim has lost it, is waiting for it, or has got it back. */

/**
 * Compares each volume of a new backup with the claim's earlier copies. Call this before the backup is stored, because
 * the next one is compared with this one.
 */
export async function markLosses(
  { storage, castle }: BackupPlace,
  backup: ListedBackup & { readonly origin: Origin },
  copies: readonly StoredCopy[],
): Promise<void> {
  const { origin: writer, volumes } = backup;
  const reader = readAs(writer);
  // A lab only rehearses with the backups of real hosts.
  const earlier = copies.filter(
    ({ origin }) =>
      origin && measureDistance(origin, reader) <= DISTANCE.parent && isLab(origin) === isLab(writer),
  );
  for (const current of mergeCopies([backup])) {
    const { history: all = [] } = chooseCopy(earlier, reader, current) ?? {};
    const history = all.filter((one) => nameData(one) === nameData(current) && one.isMissing !== true);
    const [before] = history;
    if (before === undefined) continue;
    const mark = (copy: StoredCopy, wiped?: boolean) =>
      writeRecord(storage, castle, {
        ...copy,
        lostAt: current.taken,
        lostIn: writer.lineage,
        isWiped: wiped,
      });
    const isBack = (one: StoredCopy) => one.isWiped !== true && !hasShrunk(current, one);
    for (const copy of history.filter((one) => isLostIn(one, writer.lineage) && !one.decision && isBack(one)))
      await writeRecord(storage, castle, { ...copy, ...NOT_LOST });
    const isOpen = before.decision === undefined;
    const shrunk = isOpen && hasLostMost(current, before) ? before : findLost([current, ...history]);
    if (isOpen && isWiped(current, before) && volumes?.restored?.includes(before.snapshot) !== true)
      await mark(before, true);
    else if (shrunk !== undefined && !isLostIn(shrunk, writer.lineage)) await mark(shrunk);
  }
}

/**
 * Call this after snapshots were restored to their own claims. Each becomes its claim's current copy: those that were
 * preferred to it are marked as replaced, and its loss or release ends.
 */
export async function markRestored(
  { storage, castle }: BackupPlace,
  reader: Reader,
  restored: readonly HeldVolume[],
): Promise<void> {
  const backups = await readBackups(storage, castle);
  const copies = await listCopies(storage, castle, backups);
  // A save of overwritten data is not among the copies until it has a record.
  const all = mergeCopies(backups, copies);
  for (const source of all.filter(({ snapshot }) => restored.some((one) => one.snapshot === snapshot))) {
    const isSource = ({ snapshot }: StoredCopy) => snapshot === source.snapshot;
    const current = { ...source, ...(isLostIn(source, reader.lineage) && NOT_LOST), decision: undefined };
    if (!copies.some(isSource) || (source.decision ?? source.lostAt) !== undefined)
      await writeRecord(storage, castle, current);
    const { history = [] } = chooseCopy(mergeCopies([], [...copies, current]), reader, source) ?? {};
    const index = history.findIndex(isSource);
    for (const copy of history.slice(0, Math.max(index, 0)))
      if (copy.origin?.lineage === reader.lineage && copy.decision === undefined)
        await writeRecord(storage, castle, { ...copy, decision: "replaced" });
  }
}

/**
 * Makes retention keep the snapshot until `endWaiting` is called for the claim, or the owner releases it. Otherwise, if
 * the restore of the oldest backup is interrupted, tonight's backup would delete that snapshot.
 */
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
    const isListed = (await storage.list()).some(({ name }) => name === record.backup);
    const rest = { ...record, awaitedBy: others.length === 0 ? undefined : others };
    await (isListed && !isMarked(rest) ? removeRecord : writeRecord)(storage, castle, rest);
  }
}
