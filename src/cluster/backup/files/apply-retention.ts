import { partition } from "es-toolkit";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { formatKeptCopy } from "../../../formats/backup/kept-copy.ts";
import type { Retention } from "../../../formats/backup/schedule.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { Report } from "../../../support/journal/step.ts";
import { describeSize } from "./copies.ts";
import { readRecords, removeRecord, writeRecord } from "./kept-copies.ts";
import { keepsAll, type KeptCopy, type RetentionPlan } from "./retention.ts";
import { removeBackup, type StoredBackup } from "./stored-backups.ts";
import type { BackupPlace } from "./rotated-secrets.ts";

export interface RetentionRun extends BackupPlace {
  readonly retention: Retention;
  readonly report: Report;
  readonly now: () => Date;
}

/** Runs restic on the repository, and discards its output. @param volume the one that the command reads */
export type InspectRepository = (args: readonly string[], volume?: HeldVolume) => Promise<unknown>;

/**
 * Checks what remains before the plan deletes anything. If restic finds damage, that may be in a snapshot that is about to
 * be deleted, so it is enough that each claim's current one can be read.
 * @param inspect undefined if restic cannot run; the plan that is returned then deletes no snapshot
 * @throws CastleError backup/…
 */
export async function checkPlan(
  plan: RetentionPlan,
  inspect: InspectRepository | undefined,
): Promise<RetentionPlan> {
  const { removed, current, records, dropped, expired } = plan;
  if (current.length > 0 && inspect !== undefined && removed.length + expired.length > 0)
    await assertReadable(inspect, current);
  if (inspect !== undefined) return plan;
  const ids = new Set(expired);
  const [waiting, rest] = partition(
    dropped,
    ({ snapshot, decision }) => ids.has(snapshot) && decision !== "released",
  );
  return { ...plan, records: [...records, ...waiting], dropped: rest, expired: [] };
}

async function assertReadable(inspect: InspectRepository, volumes: readonly HeldVolume[]): Promise<void> {
  try {
    await inspect(["check", "--quiet", "--no-lock"]).catch(async (error: unknown) => {
      if (!isFailure(error) || error.code !== "backup/damaged") throw error;
      for (const volume of volumes) {
        // `dump` succeeds if a damaged folder ends its archive early.
        await inspect(["stats", "--mode=raw-data", volume.snapshot, "--no-lock"], volume);
        await inspect(["dump", volume.snapshot, "/", "--no-lock"], volume).catch((cause: unknown) => {
          throw isFailure(cause) && cause.code === "backup/place" ? error : cause;
        });
      }
    });
  } catch (error) {
    throw isFailure(error) ? uncheckedError(error) : error;
  }
}

export function uncheckedError(cause: CastleError): CastleError {
  const message = `No backup was deleted, because those that would remain have not passed a check: ${cause.message}`;
  return new CastleError(cause.code, { message, hint: cause.hint ?? "castle backup verify", cause });
}

/**
 * Deletes the backups, and updates the records of the kept snapshots. A backup's file goes first, which makes room in a full
 * location. Its list goes last, and protects its snapshots until their records exist.
 * @param plan from `checkPlan`
 * @param deleted backups of which only the lists are left
 */
export async function applyRetention(
  { storage, castle }: BackupPlace,
  { removed, records, dropped }: RetentionPlan,
  deleted: readonly StoredBackup[] = [],
): Promise<void> {
  const names = [...removed, ...deleted.map(({ name }) => name)];
  const stored = new Map((await readRecords(storage, castle)).map((copy) => [copy.snapshot, copy]));
  const recorded = new Set(records.map(({ backup }) => backup));
  for (const name of names) await (recorded.has(name) ? storage.remove(name) : removeBackup(storage, name));
  for (const copy of dropped) if (stored.has(copy.snapshot)) await removeRecord(storage, castle, copy);
  for (const copy of records) {
    const old = stored.get(copy.snapshot);
    if (!old || !formatKeptCopy(old).equals(formatKeptCopy(copy))) await writeRecord(storage, castle, copy);
  }
  for (const name of names) if (recorded.has(name)) await removeBackup(storage, name);
}

export const REASON_TEXTS: Readonly<Record<KeptCopy["reason"], string>> = {
  loss: "it is from before a loss",
  restore: "it was chosen for a restore that has not finished",
  last: "newer backups lack the claim",
  "earlier-release": "newer backups may lack its data",
  tier: "it is the last of its month, week, or day",
};

/** Reports what stays although the retention rules alone would delete it. */
export function warnOfKept(
  { report, storage, retention }: RetentionRun,
  { removed, kept, unjudged }: RetentionPlan,
  fileless: readonly StoredBackup[],
): void {
  const warn = (message: string, hint: string) => report({ type: "warning", message, hint });
  for (const copy of kept.filter(({ backup, reason }) => reason !== "tier" && removed.includes(backup)))
    warn(
      `${copy.backup} has expired, but its snapshot with ${describeSize(copy)} of ${copy.claim} is kept: ${REASON_TEXTS[copy.reason]}`,
      `when you no longer need that data: castle backup prune --release ${copy.claim}`,
    );
  if (keepsAll(retention)) return;
  if (fileless.length > 0)
    warn(
      `The file of ${fileless[0]?.name} is gone, but its volumes are kept`,
      "castle backup prune deletes them, unless a renamed backup in this location needs them",
    );
  if (unjudged.length > 0)
    warn(
      `Retention skips ${unjudged.length} of the backups in ${storage.description}, such as ${unjudged[0]?.name}: they are from another cluster, from before a move, or of unknown origin`,
      "castle backup list shows their origin",
    );
}
