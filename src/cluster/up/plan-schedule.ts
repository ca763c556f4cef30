import { readStoredAccess } from "../backup/location/access.ts";
import { findScheduleChange, readScheduleStatus, type ScheduleChange } from "../backup/schedule/status.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { queryRunningCluster } from "../infrastructure/cluster-access.ts";

/** What `up` would do with the backup schedule. */
export async function planSchedule(run: CastleRun): Promise<ScheduleChange | undefined> {
  const { castle, store } = run;
  if (
    castle.backup.schedule === undefined &&
    (await readStoredAccess(store).catch(ignoreFailure)) === undefined
  )
    return undefined;
  return findScheduleChange(castle, await queryRunningCluster(run, readScheduleStatus));
}
