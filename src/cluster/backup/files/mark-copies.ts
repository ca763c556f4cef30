import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { parseBackupName } from "../../../formats/backup/file-name.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isLab, type Origin } from "../../../formats/backup/origin.ts";
import { chooseCopy } from "./choose-copy.ts";
import { type ListedBackup, mergeCopies, readLocation } from "./copies.ts";
import {
  addLoss,
  endLoss,
  findLost,
  hasLostMost,
  hasShrunk,
  isLostIn,
  isWiped,
  lacksFiles,
  listLost,
  nameData,
} from "./data-loss.ts";
import { isMarked, readRecords, removeRecord, writeRecord } from "./kept-copies.ts";
import { DISTANCE, measureDistance, readAs, type Reader } from "./origin.ts";
import type { BackupPlace } from "./rotated-secrets.ts";

/* Records in NAME.kept what has happened to a snapshot's data: the claim has lost it, is waiting for it, or has got it back. */

/**
 * Compares each volume of a new backup with the claim's earlier copies. Call this before the backup is stored, because
 * the next one is compared with this one.
 * @returns its volumes, with `isRenewed`
 */
export async function markLosses(
  { storage, castle }: BackupPlace,
  backup: ListedBackup & { readonly origin: Origin },
  copies: readonly StoredCopy[],
): Promise<HeldVolume[]> {
  const { origin: writer, volumes } = backup;
  const reader = readAs(writer);
  // After a second move, the lost data is in the lineage before the parent.
  const isAncestor = (copy: StoredCopy, origin: Origin) =>
    measureDistance(origin, reader) <= DISTANCE.parent ||
    (origin.lineage !== writer.parent?.lineage && isLostIn(copy, writer.parent?.lineage));
  // A lab only rehearses with the backups of real hosts.
  const earlier = copies.filter(
    (copy) =>
      copy.origin && !copy.isMissing && isAncestor(copy, copy.origin) && isLab(copy.origin) === isLab(writer),
  );
  const held: HeldVolume[] = [];
  for (const volume of volumes?.held ?? []) {
    const current = { ...volume, backup: backup.name, taken: backup.taken.toISOString(), origin: writer };
    const history = (chooseCopy(earlier, reader, current)?.history ?? []).filter(
      (one) => nameData(one) === nameData(current),
    );
    for (const copy of compareCopies(current, history, volumes?.restored))
      await writeRecord(storage, castle, copy);
    const [before] = history;
    const isRenewed =
      before?.births &&
      before.filledAt === volume.filledAt &&
      !isRestored(current, before) &&
      lacksFiles(volume, before);
    held.push(isRenewed && volume.births ? { ...volume, births: { ...volume.births, isRenewed } } : volume);
  }
  return held;
}

function isRestored({ origin }: StoredCopy, { restoredIn }: StoredCopy): boolean {
  return restoredIn !== undefined && restoredIn === origin?.lineage;
}

/** The earlier copies whose loss begins or ends with this one. @param restored as in the backup's list of volumes */
function compareCopies(
  current: StoredCopy & { readonly origin: Origin },
  history: readonly StoredCopy[],
  restored: readonly string[] = [],
): readonly StoredCopy[] {
  const [before] = history;
  if (before === undefined) return [];
  const { lineage } = current.origin;
  // The claim's mark says when it was filled, unless another etcd has taken that mark away.
  const isMarkLost = current.source !== undefined && current.restoredFrom !== before.snapshot;
  const isFilled = restored.includes(before.snapshot) || (isMarkLost && isRestored(current, before));
  const identified = history.find(({ births }) => births !== undefined) ?? before;
  const wiped = [before, identified].find((copy) => !isFilled && !copy.decision && isWiped(current, copy));
  const shrunk = !before.decision && hasLostMost(current, before) ? before : findLost([current, ...history]);
  const isBack = (copy: StoredCopy) => copy.isWiped !== true && !hasShrunk(current, copy);
  // A lineage's first backup takes over the losses that were reported when it started.
  const inherited = before.origin?.lineage === lineage ? [] : listLost(history);
  return history.flatMap((copy) => {
    if (copy === wiped) return { ...addLoss(copy, lineage, current.taken), isWiped: true };
    if (isLostIn(copy, lineage)) return !copy.decision && isBack(copy) ? endLoss(copy, lineage) : [];
    return copy === shrunk || (copy.lostAt && inherited.includes(copy))
      ? addLoss(copy, lineage, current.taken)
      : [];
  });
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
  const { backups, copies } = await readLocation({ storage, castle });
  // A save of overwritten data is not among the copies until it has a record.
  const all = mergeCopies(backups, copies);
  for (const source of all.filter(({ snapshot }) => restored.some((one) => one.snapshot === snapshot))) {
    const isSource = ({ snapshot }: StoredCopy) => snapshot === source.snapshot;
    const current = { ...endLoss(source, reader.lineage), decision: undefined, restoredIn: reader.lineage };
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
