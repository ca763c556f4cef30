import { pingResultShape } from "../files/ping.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { isOwnedBy } from "../../../clients/kubernetes/model/meta.ts";
import { type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, find, list } from "../../../clients/kubernetes/model/read.ts";
import { CronJobs, Jobs } from "../../../clients/kubernetes/model/workload.ts";
import { type AlertSections, listJobReceivers } from "../../../spec/alerts.ts";
import { parseJson } from "../../../support/json.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { MEMORY_ANNOTATION, SECTION_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { MEMORY_STEP_MIB } from "./memory.ts";

/** The name of the CronJob, its Secret and its account. */
export const SCHEDULE_NAME = "backup";
export const METRICS_PORT = 9808;

const MAX_REASON_LENGTH = 600;

const CRON_JOB = { namespace: STORAGE_NAMESPACE, name: SCHEDULE_NAME };
/** Selects its Jobs and their pods. */
export const SCHEDULED = {
  namespace: STORAGE_NAMESPACE,
  labelSelector: `app.kubernetes.io/name=${SCHEDULE_NAME}`,
};
export const CRON_JOB_PATH = objectPath(CronJobs, CRON_JOB);

export interface ScheduleStatus {
  readonly section: string | undefined;
  readonly isSuspended: boolean;
  /** What its pod requests. */
  readonly memoryMib?: number;
  readonly installed: Date;
  readonly succeeded: Date | undefined;
  /** Only if no Job has succeeded since. */
  readonly failure: { readonly job: string; readonly reason: string } | undefined;
  /** Names the claims that the last successful Job neither backed up nor was to leave out. Absent once its pod is gone. */
  readonly unprotected?: { readonly reason: string | undefined };
  /** Names the claims that had lost most of their data at that Job. */
  readonly loss?: string | undefined;
}

/**
 * Reads the outcome of scheduled backups from their Jobs, so that a pod that was killed or never started counts too.
 * @returns undefined if the CronJob does not exist
 */
export async function readScheduleStatus(api: Api, signal: AbortSignal): Promise<ScheduleStatus | undefined> {
  const cronJob = await find(api, CronJobs, { ...CRON_JOB, signal });
  if (cronJob === undefined) return undefined;
  const conditions = (await list(api, Jobs, { ...SCHEDULED, signal }))
    .filter((job) => isOwnedBy(job, cronJob))
    .flatMap((job) =>
      job.status.conditions.map((one) => ({
        ...one,
        job: job.metadata.name,
        at: new Date(one.lastTransitionTime ?? 0),
      })),
    )
    .toSorted((one, other) => other.at.getTime() - one.at.getTime());
  const { lastSuccessfulTime } = cronJob.status;
  const complete = conditions.find(({ type }) => type === "Complete");
  const pods = conditions.length === 0 ? [] : await list(api, Pods, { ...SCHEDULED, signal });
  const outcome = complete && findReason(pods, complete.job);
  const ping = pingResultShape.safeParse(parseJson(outcome ?? "")).data;
  const { reason, loss } = ping?.state === "withheld" ? ping : { reason: undefined, loss: undefined };
  const succeeded =
    complete?.at ?? (lastSuccessfulTime === undefined ? undefined : new Date(lastSuccessfulTime));
  const failed = conditions.find(
    ({ type, at }) => type === "Failed" && (succeeded === undefined || at > succeeded),
  );
  return {
    section: cronJob.metadata.annotations[SECTION_ANNOTATION],
    memoryMib: Number(cronJob.metadata.annotations[MEMORY_ANNOTATION]) || MEMORY_STEP_MIB,
    isSuspended: cronJob.spec.suspend,
    installed: new Date(cronJob.metadata.creationTimestamp ?? 0),
    succeeded,
    failure: failed && {
      job: failed.job,
      reason: findReason(pods, failed.job) ?? failed.message ?? "",
    },
    ...(outcome !== undefined && {
      unprotected: { reason: reason === loss ? undefined : reason },
      loss,
    }),
  };
}

/** The termination message of the Job's last pod. */
function findReason(pods: readonly Pod[], job: string): string | undefined {
  const [last] = pods
    .filter((pod) => pod.metadata.ownerReferences.some(({ name }) => name === job))
    .flatMap((pod) => pod.status.containerStatuses.flatMap(({ state }) => state.terminated ?? []))
    .toSorted((one, other) => (other.finishedAt ?? "").localeCompare(one.finishedAt ?? ""));
  return last?.message.replaceAll(/\s+/g, " ").trim() || last?.reason || undefined;
}

export type ScheduleChange = "install" | "update" | "resume" | "remove";

/** The value of `SECTION_ANNOTATION`. It also names the receivers that the Job notifies. */
export function formatSection(castle: AlertSections): string {
  const receivers = listJobReceivers(castle).map(({ name }) => name);
  return JSON.stringify({ ...castle.backup, ...(receivers.length > 0 && { receivers }) });
}

/** What `castle up` would do with the CronJob. */
export function findScheduleChange(
  castle: AlertSections,
  status?: ScheduleStatus,
): ScheduleChange | undefined {
  if (castle.backup.schedule === undefined) return status && "remove";
  if (status === undefined) return "install";
  if (status.isSuspended) return "resume";
  return status.section === formatSection(castle) ? undefined : "update";
}

/** In the text format of Prometheus. */
export function formatMetrics(status: ScheduleStatus | undefined): string {
  if (status === undefined) return "";
  const { installed, succeeded, failure, unprotected, loss } = status;
  return Object.entries({
    castle_backup_installed_timestamp_seconds: ` ${installed.getTime() / 1000}`,
    castle_backup_last_success_timestamp_seconds: ` ${(succeeded?.getTime() ?? 0) / 1000}`,
    castle_backup_failed: failure === undefined ? " 0" : " 1",
    castle_backup_failure_info:
      failure && `{job_name="${failure.job}",reason="${formatReason(failure.reason)}"} 1`,
    castle_backup_unprotected: unprotected && (unprotected.reason === undefined ? " 0" : " 1"),
    castle_backup_unprotected_info: unprotected?.reason && `{reason="${formatReason(unprotected.reason)}"} 1`,
    castle_backup_data_lost: unprotected && (loss === undefined ? " 0" : " 1"),
    castle_backup_data_lost_info: loss && `{reason="${formatReason(loss)}"} 1`,
  })
    .filter(([, sample]) => sample !== undefined)
    .map(([name, sample]) => `# TYPE ${name} gauge\n${name}${sample}\n`)
    .join("");
}

/** A label's value, short enough for every receiver. */
function formatReason(reason: string): string {
  const line = reason.replaceAll(/[\s\p{Cc}]+/gu, " ");
  const cut = line.length > MAX_REASON_LENGTH ? `${line.slice(0, MAX_REASON_LENGTH - 1)}…` : line;
  return cut.replaceAll(/["\\]/g, "\\$&");
}
