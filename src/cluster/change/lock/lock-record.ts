import { CastleError } from "../../../support/errors/castle-error.ts";
import { isAlive } from "../../../support/process-identity.ts";
import type { LockRecord } from "../../../formats/lock-record.ts";

/** Milliseconds between renewals, by default. */
export const HEARTBEAT_MS = 15_000;
/** The number of missed heartbeats after which a holder counts as unresponsive. */
const MISSED_HEARTBEATS = 4;

export type HolderState =
  | "alive"
  /** Certain: its process ran on this machine since its last boot, and is gone. */
  | "dead"
  /** Based on clocks that may differ, so the lock is watched for longer before it is taken over. */
  | "silent";

/** The process that checks a lock, and when. */
export interface Observer {
  readonly own: LockRecord;
  readonly now: Date;
  /** Milliseconds. */
  readonly heartbeat: number;
}

export async function readHolderState(
  { host, process, renewed }: LockRecord,
  { own, now, heartbeat }: Observer,
): Promise<HolderState> {
  const here = host === own.host && process.boot === own.process.boot && process.boot !== "";
  if (here) return (await isAlive(process)) ? "alive" : "dead";
  return now.getTime() - Date.parse(renewed) > MISSED_HEARTBEATS * heartbeat ? "silent" : "alive";
}

/** The error for a second operator. */
export function lockedError(
  { castle, work, user, host, process, since }: LockRecord,
  where: string,
): CastleError {
  return new CastleError("lifecycle/locked", {
    message: `castle ${work} is already running on cluster ${castle}: ${user}@${host}, process ${process.pid}, since ${since} (${where})`,
    hint: "wait for it to finish, then run the same command again; a stale lock is detected within 90 seconds",
    details: { castle, verb: work, user, host, pid: process.pid, since, where },
  });
}
