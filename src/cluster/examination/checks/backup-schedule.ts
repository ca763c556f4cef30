import { describeLowMemory } from "../../backup/schedule/memory.ts";
import { findScheduleChange, SCHEDULE_NAME } from "../../backup/schedule/status.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { type Examination, reachableNodes } from "../examination.ts";
import { HOUR_MS } from "../../../support/units.ts";
import { suggest, warning } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";
import type { HintedMessage } from "../../../support/errors/castle-error.ts";

const KUBECTL = `castle kubectl -- -n ${STORAGE_NAMESPACE}`;

export const backupSchedule: Rule = {
  id: "backup-schedule",
  title: "Scheduled backups succeed",
  appliesTo: ({ castle }) => castle.backup.schedule !== undefined,
  diagnose: onCluster(({ castle: { backup }, at, schedule: status }) => {
    if (status === undefined) return warn("is not installed", "castle up");
    if ("unreachable" in status) return { unknown: status.unreachable };
    const { isSuspended, installed, succeeded, failure } = status;
    if (failure !== undefined) {
      return warn(`the last backup failed: ${failure.reason}`, `${KUBECTL} logs job/${failure.job}`);
    }
    if (isSuspended) return warn("is suspended", "castle up");
    if (findScheduleChange({ backup }, status) === "update")
      return warn("differs from castle.yaml", "castle up");
    const hours = Math.floor((at.getTime() - (succeeded ?? installed).getTime()) / HOUR_MS);
    if (hours < backup.maxAgeHours) return [];
    return warn(
      `no backup has succeeded for ${hours} hours, and backup.maxAgeHours is ${backup.maxAgeHours}`,
      `${KUBECTL} get cronjobs,jobs,pods`,
    );
  }),
};

function warn(message: string, command: string): readonly FindingBody[] {
  return [warning(`CronJob ${STORAGE_NAMESPACE}/${SCHEDULE_NAME}`, message, suggest(command))];
}

/** A reminder that etcd has outgrown the request, which does not make the cluster unhealthy. */
export function findLowBackupMemory(examination: Examination): readonly HintedMessage[] {
  const { schedule } = examination;
  const sizes = reachableNodes(examination).flatMap(({ etcd }) => etcd?.status.size ?? []);
  if (
    schedule === undefined ||
    "unreachable" in schedule ||
    schedule.memoryMib === undefined ||
    sizes.length === 0
  )
    return [];
  return [describeLowMemory(schedule.memoryMib, Math.max(...sizes)) ?? []].flat();
}
