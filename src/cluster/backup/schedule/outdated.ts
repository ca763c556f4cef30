import type { SecretStore } from "../../../clients/secrets/store.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Report } from "../../../support/journal/step.ts";
import type { Retention } from "../../../formats/backup/schedule.ts";
import { isFromBefore060 } from "../../../formats/backup/sidecars.ts";
import { keepsAll } from "../files/retention.ts";
import type { BackupPlace } from "../files/rotated-secrets.ts";
import { readBackups } from "../files/stored-backups.ts";
import { readOutdatedProtection } from "../take/protection.ts";

/*
 * The CronJob runs the castle that installed it, until the next `castle up`. Its retention would delete data that this
 * castle has marked as kept. The secret store says which one is installed, so these checks need no running cluster.
 */

interface ScheduledPlace extends BackupPlace {
  readonly store: Pick<SecretStore, "get">;
}

const CAUSE = "The backup schedule runs an earlier version of castle";
const HINT = "update the schedule: castle up";

async function hasOutdatedSchedule({ store, storage }: ScheduledPlace): Promise<boolean> {
  const outdated = await readOutdatedProtection(store);
  if (outdated === undefined) return false;
  return outdated.place === undefined || outdated.place.replace(/\/+$/, "") === storage.description;
}

/**
 * The CronJob of 0.5.0 deletes each of its snapshots whose backup is gone, even the last copy of a claim. Without a
 * backup of that release, the location has no such snapshot.
 */
async function endangersSnapshots(place: ScheduledPlace): Promise<boolean> {
  if (!(await hasOutdatedSchedule(place))) return false;
  const backups = await readBackups(place.storage, place.castle, 0);
  return backups.some(({ origin }) => isFromBefore060(origin));
}

/** @throws CastleError backup/schedule */
export async function assertScheduleKeepsSnapshots(place: ScheduledPlace): Promise<void> {
  if (!(await endangersSnapshots(place))) return;
  throw new CastleError("backup/schedule", {
    message: `${CAUSE}, which may delete the snapshots that a prune keeps, so nothing was deleted`,
    hint: HINT,
  });
}

/** A backup is still taken if `assertScheduleKeepsSnapshots` would refuse, but it deletes nothing. */
export async function resolveSafeRetention(
  run: ScheduledPlace & { readonly report: Report },
  retention: Retention,
): Promise<Retention> {
  if (keepsAll(retention) || !(await endangersSnapshots(run))) return retention;
  run.report({ type: "warning", message: `${CAUSE}, so only the schedule deletes old backups`, hint: HINT });
  return {};
}
