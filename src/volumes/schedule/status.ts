import { z } from "zod";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { readIfExists, readResource } from "../../kubernetes/read-resource.ts";
import type { Castle } from "../../spec/castle.ts";
import { STORAGE_NAMESPACE } from "../layout.ts";

/** The name of the CronJob, its Secret and its account. */
export const SCHEDULE_NAME = "backup";
/** On the CronJob: the spec's `backup` section as JSON. */
export const SECTION_ANNOTATION = "castle.dev/backup";
export const METRICS_PORT = 9808;

const BATCH = `/apis/batch/v1/namespaces/${STORAGE_NAMESPACE}`;
export const CRON_JOB_PATH = `${BATCH}/cronjobs/${SCHEDULE_NAME}`;
export const PODS_PATH = `/api/v1/namespaces/${STORAGE_NAMESPACE}/pods`;
export const SCHEDULE_SELECTOR = `labelSelector=app.kubernetes.io%2Fname%3D${SCHEDULE_NAME}`;

export interface ScheduleStatus {
  readonly section: string | undefined;
  readonly isSuspended: boolean;
  readonly installed: Date;
  readonly succeeded: Date | undefined;
  /** Only if no Job has succeeded since. */
  readonly failure: { readonly job: string; readonly reason: string } | undefined;
}

const time = z.coerce.date();
const cronJobShape = z.object({
  metadata: z.object({
    uid: z.string(),
    creationTimestamp: time,
    annotations: z.record(z.string(), z.string()).default({}),
  }),
  spec: z.object({ suspend: z.boolean().default(false) }),
  status: z.object({ lastSuccessfulTime: time.optional() }).default({}),
});
const metadata = z.object({
  name: z.string(),
  ownerReferences: z.array(z.object({ name: z.string(), uid: z.string() })).default([]),
});
const condition = z.object({ type: z.string(), message: z.string().default(""), lastTransitionTime: time });
const jobsShape = z.object({
  items: z.array(z.object({ metadata, status: z.object({ conditions: z.array(condition).default([]) }) })),
});
const terminated = z.object({
  reason: z.string().optional(),
  message: z.string().optional(),
  finishedAt: time,
});
const containerStatuses = z.array(z.object({ state: z.object({ terminated: terminated.optional() }) }));
const podsShape = z.object({
  items: z.array(
    z.object({ metadata, status: z.object({ containerStatuses: containerStatuses.default([]) }) }),
  ),
});

type Api = Pick<KubernetesApi, "call">;

/**
 * Reads the outcome of scheduled backups from their Jobs, so that a pod that was killed or never started counts too.
 * @returns undefined if the CronJob does not exist
 */
export async function readScheduleStatus(api: Api, signal: AbortSignal): Promise<ScheduleStatus | undefined> {
  const cronJob = await readIfExists(api, { path: CRON_JOB_PATH, shape: cronJobShape, signal });
  if (cronJob === undefined) return undefined;
  const jobs = await readResource(api, {
    path: `${BATCH}/jobs?${SCHEDULE_SELECTOR}`,
    shape: jobsShape,
    signal,
  });
  const conditions = jobs.items
    .filter((job) => job.metadata.ownerReferences.some(({ uid }) => uid === cronJob.metadata.uid))
    .flatMap((job) => job.status.conditions.map((one) => ({ job: job.metadata.name, ...one })))
    .toSorted((one, other) => other.lastTransitionTime.getTime() - one.lastTransitionTime.getTime());
  const succeeded =
    conditions.find(({ type }) => type === "Complete")?.lastTransitionTime ??
    cronJob.status.lastSuccessfulTime;
  const failed = conditions.find(
    ({ type, lastTransitionTime }) =>
      type === "Failed" && (succeeded === undefined || lastTransitionTime > succeeded),
  );
  return {
    section: cronJob.metadata.annotations[SECTION_ANNOTATION],
    isSuspended: cronJob.spec.suspend,
    installed: cronJob.metadata.creationTimestamp,
    succeeded,
    failure: failed && {
      job: failed.job,
      reason: (await readReason(api, failed.job, signal)) ?? failed.message,
    },
  };
}

/** The termination message of the Job's last pod. */
async function readReason(api: Api, job: string, signal: AbortSignal): Promise<string | undefined> {
  const path = `${PODS_PATH}?${SCHEDULE_SELECTOR}`;
  const { items } = await readResource(api, { path, shape: podsShape, signal });
  const [last] = items
    .filter((pod) => pod.metadata.ownerReferences.some(({ name }) => name === job))
    .flatMap((pod) => pod.status.containerStatuses.flatMap(({ state }) => state.terminated ?? []))
    .toSorted((one, other) => other.finishedAt.getTime() - one.finishedAt.getTime());
  return last?.message?.replaceAll(/\s+/g, " ").trim() ?? last?.reason;
}

export type ScheduleChange = "install" | "update" | "resume" | "remove";

/** What `castle up` would do with the CronJob. */
export function findScheduleChange(
  { backup }: Pick<Castle, "backup">,
  status?: ScheduleStatus,
): ScheduleChange | undefined {
  if (backup?.schedule === undefined) return status && "remove";
  if (status === undefined) return "install";
  if (status.isSuspended) return "resume";
  return status.section === JSON.stringify(backup) ? undefined : "update";
}

/** In the text format of Prometheus. */
export function formatMetrics(status: ScheduleStatus | undefined): string {
  if (status === undefined) return "";
  const { installed, succeeded, failure } = status;
  return Object.entries({
    castle_backup_installed_timestamp_seconds: installed.getTime() / 1000,
    castle_backup_last_success_timestamp_seconds: (succeeded?.getTime() ?? 0) / 1000,
    castle_backup_failed: failure === undefined ? 0 : 1,
  })
    .map(([name, value]) => `# TYPE ${name} gauge\n${name} ${value}\n`)
    .join("");
}
