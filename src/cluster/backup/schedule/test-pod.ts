import { randomBytes } from "node:crypto";
import { z } from "zod";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { hasFinished, type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { get, list, remove } from "../../../clients/kubernetes/model/read.ts";
import { createObject } from "../../../clients/kubernetes/model/write.ts";
import { readIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { type Report, warnOnFailure } from "../../../support/journal/step.ts";
import { tryPoll } from "../../../support/poll.ts";
import { CRON_JOB_PATH, SCHEDULED } from "./status.ts";

const templateShape = z.object({
  metadata: z.object({ labels: z.record(z.string(), z.string()) }),
  spec: z.looseObject({ containers: z.array(z.looseObject({})) }),
});
const cronJobShape = z.object({
  spec: z.object({ jobTemplate: z.object({ spec: z.object({ template: templateShape }) }) }),
});

interface TestPodRun {
  readonly report: Report;
  readonly signal: AbortSignal;
  /** Milliseconds. */
  readonly timeout: number;
  /** Receives each state of the pod. Its error ends the wait. */
  readonly onPending?: (pod: Pod) => void;
}

/**
 * Runs a pod like the schedule's own, whose program gets this argument, and deletes it.
 * @returns its last state, which is unfinished after a timeout; undefined if the schedule is not installed
 * @throws CastleError kubernetes/…
 */
export async function runSchedulePod(
  { report, signal, timeout, onPending }: TestPodRun,
  api: KubernetesApi,
  argument: string,
): Promise<Pod | undefined> {
  const cronJob = await readIfExists(api, { path: CRON_JOB_PATH, shape: cronJobShape, signal });
  if (cronJob === undefined) return undefined;
  // A killed command leaves its pod.
  for (const pod of await list(api, Pods, { ...SCHEDULED, signal }))
    if (pod.metadata.name.startsWith(`${argument}-`) && hasFinished(pod))
      await remove(api, Pods, { ...pod.metadata, signal });
  const { metadata, spec } = cronJob.spec.jobTemplate.spec.template;
  const key = { namespace: STORAGE_NAMESPACE, name: `${argument}-${randomBytes(4).toString("hex")}` };
  const containers = spec.containers.map((container) => ({ ...container, args: [argument] }));
  let last: Pod | undefined;
  const check = async () => {
    last = await get(api, Pods, { ...key, signal });
    if (hasFinished(last)) return true;
    onPending?.(last);
    return undefined;
  };
  try {
    await createObject(
      api,
      Pods,
      { metadata: { ...metadata, ...key }, spec: { ...spec, containers } },
      signal,
    );
    await tryPoll(check, { interval: 500, timeout, signal });
    return last;
  } finally {
    // Also after an interruption.
    await warnOnFailure(report, remove(api, Pods, { ...key, signal: undefined }));
  }
}
