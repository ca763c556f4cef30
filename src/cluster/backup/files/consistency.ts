import { groupBy } from "es-toolkit";
import { z } from "zod";
import { BACKUP_STOP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import type { HintedMessage } from "../../../support/errors/castle-error.ts";

/* What castle says about a snapshot that may not be the state of one moment. */

export type ConsistencyRecord = Pick<HeldVolume, "claim" | "source" | "stopped" | "consistency"> &
  Partial<Pick<HeldVolume, "hook">>;

/** The JSON field for `describeConsistency`. */
export const remarkShape = z
  .string()
  .optional()
  .describe("Set unless the backup is known to be a point-in-time copy");

/**
 * The remark on a claim's line, which also completes "The backup is …". Undefined for a snapshot of one moment. Without a
 * record, only a base backup and the files of stopped pods are known to be that.
 */
export function describeConsistency({ consistency, source, stopped }: ConsistencyRecord): string | undefined {
  if (consistency?.pointInTime ?? (stopped === true || source?.method === "base-backup")) return undefined;
  if (consistency === undefined) return "not known to be a point-in-time copy";
  const { databases = [], reason } = consistency;
  const subject =
    databases.length === 0
      ? ""
      : ` of its ${databases.join(" and ")} database${databases.length > 1 ? "s" : ""}`;
  return `not a point-in-time copy${subject}${reason === undefined ? "" : `, because ${reason}`}`;
}

/** The finding for a database that was not copied at one moment. The message has the remedy, because a Job's log has no hints. */
export function describeInconsistentDatabase(held: ConsistencyRecord): HintedMessage | undefined {
  const { claim, consistency, stopped } = held;
  if (consistency?.pointInTime !== false || (consistency.databases ?? []).length === 0) return undefined;
  const remedy =
    stopped === true
      ? "Its pods were stopped already, so remove that cause"
      : `Add the annotation ${BACKUP_STOP_ANNOTATION}: "true" to the pod's template`;
  return {
    message: `The backup of ${claim} may be corrupt: it is ${describeConsistency(held)}. ${remedy}`,
    hint: "then run castle backup; see docs/tasks/backup-databases.md",
  };
}

/** `describeConsistency` for a restore. An application starts from the files, and ignores a dump among them. */
export function describeRestoredConsistency(held: ConsistencyRecord): string | undefined {
  const remark = describeConsistency(held);
  return remark === undefined || held.hook !== true
    ? remark
    : `${remark}. Its files may be inconsistent: if its backup command wrote a dump, load that after the restore`;
}

/** Adds a remark to a claim's line. */
export function addRemark(line: string, remark: string | undefined): string {
  return remark === undefined ? line : `${line}; ${remark}`;
}

/** The sentences for the plan of a restore. Claims with the same remark share one. */
export function listConsistencyNotes(held: readonly ConsistencyRecord[]): readonly string[] {
  return Object.entries(groupBy(held, (one) => describeRestoredConsistency(one) ?? "")).flatMap(
    ([remark, group]) =>
      remark === "" ? [] : `The backup of ${group.map(({ claim }) => claim).join(", ")} is ${remark}.`,
  );
}
