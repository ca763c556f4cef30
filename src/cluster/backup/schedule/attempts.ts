/* What a scheduled backup's pod can find out about the other attempts of its Job. */
import { z } from "zod";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { listContainerStatuses, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import { Jobs } from "../../../clients/kubernetes/model/workload.ts";
import { readIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";

/** A pod has 30 seconds after SIGTERM. */
const TIMEOUT_MS = 5_000;
/** The node's clock may differ from that of the Job's controller. */
const CLOCK_SLACK_MS = 60_000;

const jobShape = z.object({
  metadata: z.object({ deletionTimestamp: z.string().optional() }),
  spec: z.object({ backoffLimit: z.int(), activeDeadlineSeconds: z.int().default(Infinity) }),
  status: z.object({
    startTime: z.string().default(""),
    failed: z.int().default(0),
    uncountedTerminatedPods: z.object({ failed: z.array(z.string()).optional() }).optional(),
  }),
});

/** `canceled`: somebody has deleted the Job. `overdue`: it has reached its deadline, and is not retried. */
export type Outlook = "retry" | "last" | "overdue" | "canceled";

/** What follows if this pod fails. If that is unknown, it is `last`: a second message is better than none. */
export async function readOutlook(api: Api | undefined, name: string, now: Date): Promise<Outlook> {
  if (api === undefined || name === "") return "last";
  const path = objectPath(Jobs, { namespace: STORAGE_NAMESPACE, name });
  try {
    const job = await readIfExists(api, { path, shape: jobShape, signal: AbortSignal.timeout(TIMEOUT_MS) });
    if (job === undefined || job.metadata.deletionTimestamp !== undefined) return "canceled";
    const { spec, status } = job;
    const deadline = Date.parse(status.startTime) + spec.activeDeadlineSeconds * 1_000;
    if (now.getTime() >= deadline - CLOCK_SLACK_MS) return "overdue";
    const failed = status.failed + (status.uncountedTerminatedPods?.failed?.length ?? 0);
    return failed < spec.backoffLimit ? "retry" : "last";
  } catch {
    return "last";
  }
}

/** Why an earlier pod of the Job ended without a termination message, such as "OOMKilled". Best effort. */
export async function findKilledAttempt(api: Api, job: string): Promise<string | undefined> {
  if (job === "") return undefined;
  const query = { namespace: STORAGE_NAMESPACE, labelSelector: `job-name=${job}` };
  const pods = await list(api, Pods, { ...query, signal: AbortSignal.timeout(TIMEOUT_MS) }).catch(() => []);
  const killed = pods
    .flatMap(listContainerStatuses)
    .flatMap(({ state }) => state.terminated ?? [])
    .find(({ exitCode, message }) => exitCode !== 0 && message === "");
  return killed && `${killed.reason || "Error"}, exit code ${killed.exitCode}`;
}
