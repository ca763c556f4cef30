import { parseClaim } from "../../../manifests/platform/storage/layout.ts";
import type { Report } from "../../../support/journal/step.ts";
import { describeSize, listCopies, mergeCopies } from "./copies.ts";
import { readRecords, removeRecord, writeRecord } from "./kept-copies.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { isSameOrigin } from "./origin.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import { keepsAll, planRetention, type Retention, type RetentionPlan } from "./retention.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { isDescribed, removeBackup, type StoredBackup } from "./stored-backups.ts";

export interface RetentionRun {
  readonly storage: BackupStorage;
  readonly castle: string;
  readonly writer: Origin;
  readonly retention: Retention;
  readonly report: Report;
  readonly now: () => Date;
}

/**
 * Plans with the kept snapshots and the state of the repository.
 * @param deleted backups of which only the lists are left, and are to be removed
 * @param change applied to the copies before they are judged
 */
export async function readRetentionPlan(
  { storage, castle, writer, retention, now }: Omit<RetentionRun, "report">,
  backups: readonly StoredBackup[],
  deleted: readonly StoredBackup[] = [],
  change = (copies: readonly StoredCopy[]) => copies,
): Promise<RetentionPlan> {
  const copies = await listCopies(storage, castle, [...backups, ...deleted]);
  // Earlier releases have left such lists behind, and pruned their snapshots.
  const pruned = new Set(mergeCopies(deleted).map(({ snapshot }) => snapshot));
  const existing = copies.filter(({ isMissing, snapshot }) => isMissing !== true || !pruned.has(snapshot));
  return planRetention(backups, { writer, retention, now: now() }, change(existing));
}

/**
 * Deletes the backups, and updates the records of the kept snapshots. A backup's file goes first, which makes room in a full
 * location. Its list goes last, and protects its snapshots until their records exist.
 * @param deleted as in `readRetentionPlan`
 */
export async function applyRetention(
  { storage, castle }: Pick<RetentionRun, "storage" | "castle">,
  { removed, records, dropped }: RetentionPlan,
  deleted: readonly StoredBackup[] = [],
): Promise<void> {
  const names = [...removed, ...deleted.map(({ name }) => name)];
  const stored = new Map((await readRecords(storage, castle)).map((copy) => [copy.snapshot, copy]));
  for (const name of names)
    await (records.some(({ backup }) => backup === name)
      ? storage.remove(name)
      : removeBackup(storage, name));
  for (const copy of dropped) if (stored.has(copy.snapshot)) await removeRecord(storage, castle, copy);
  for (const copy of records) {
    const old = stored.get(copy.snapshot);
    if (!old || (["lostAt", "shrunkAt", "decision"] as const).some((key) => old[key] !== copy[key]))
      await writeRecord(storage, castle, copy);
  }
  for (const name of new Set(records.map(({ backup }) => backup)))
    if (names.includes(name)) await removeBackup(storage, name);
}

/** Reports what stays although the retention rules alone would delete it. */
export function warnOfKept(
  { report, storage, writer, retention }: RetentionRun,
  { removed, kept, unjudged }: RetentionPlan,
  fileless: readonly StoredBackup[],
): void {
  for (const copy of kept) {
    const { claim, backup } = copy;
    if (!removed.includes(backup)) continue;
    const reason =
      // The entries of a move are no claims.
      copy.awaitedBy?.some((entry) => parseClaim(entry) !== undefined)
        ? "was chosen for a restore that has not finished"
        : "newer backups may lack";
    const what = `${describeSize(copy)} of ${claim}, which ${reason}`;
    report({
      type: "warning",
      message: `${backup} has expired, but its snapshot with ${what}, is kept`,
      hint: `when you no longer need that data: castle backup prune --release ${claim}`,
    });
  }
  if (keepsAll(retention)) return;
  if (fileless.length > 0) {
    report({
      type: "warning",
      message: `The file of ${fileless[0]?.name} is gone, but its volumes are kept`,
      hint: "castle backup prune deletes them, unless a renamed backup in this location needs them",
    });
  }
  if (unjudged.length === 0) return;
  const misdated = unjudged.find((one) => isSameOrigin(one.origin, writer) && isDescribed(one));
  report({
    type: "warning",
    message: `Retention skips ${unjudged.length} of the backups in ${storage.description}, such as ${unjudged[0]?.name}: they are from another cluster or hypervisor, of unknown origin, or were dated in the future`,
    hint:
      misdated === undefined
        ? "castle backup list shows their origin"
        : `check this machine's clock. If it is right, delete ${misdated.name} once a new backup has all the data that you need: from the date in its name, it may count as newer than it is`,
  });
}
