/* Runs the program of scheduled backups in a pod like the backup's own, with an argument that makes it only test. */
import { randomBytes } from "node:crypto";
import { z } from "zod";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Secrets } from "../../clients/kubernetes/model/core.ts";
import type { ObjectKey } from "../../clients/kubernetes/model/kind.ts";
import { hasFinished, listContainerStatuses, type Pod, Pods } from "../../clients/kubernetes/model/pod.ts";
import { find, get, remove } from "../../clients/kubernetes/model/read.ts";
import { createObject } from "../../clients/kubernetes/model/write.ts";
import { readIfExists } from "../../clients/kubernetes/read-resource.ts";
import { SCHEDULE_SECRET } from "../../cluster/backup/protection.ts";
import {
  FILES,
  type ScheduleSettings,
  settingsShape,
} from "../../cluster/backup/volumes/schedule/settings.ts";
import { CRON_JOB_PATH } from "../../cluster/backup/volumes/schedule/status.ts";
import { STORAGE_NAMESPACE } from "../../manifests/platform/storage/layout.ts";
import { warnOnFailure } from "../../support/journal/step.ts";
import { parseJson } from "../../support/json.ts";
import { tryPoll } from "../../support/poll.ts";
import type { TestResult } from "./documents.ts";
import { describeMismatch, type TestRun } from "./test-receivers.ts";

export const KUBECTL = `castle kubectl -- -n ${STORAGE_NAMESPACE}`;

const templateShape = z.object({
  metadata: z.object({ labels: z.record(z.string(), z.string()) }),
  spec: z.looseObject({ containers: z.array(z.looseObject({})) }),
});
const cronJobShape = z.object({
  spec: z.object({ jobTemplate: z.object({ spec: z.object({ template: templateShape }) }) }),
});

interface PodTest<Outcome> {
  readonly argument: string;
  /** Whether the cluster has the settings that are to be tested. */
  readonly isCurrent: (installed: ScheduleSettings) => boolean;
  /** Of the termination message. */
  readonly shape: z.ZodType<Outcome>;
}

type PodResult<Outcome> = { readonly outcome: Outcome } | Omit<TestResult, "name">;

/** @throws CastleError kubernetes/… */
export async function runTestPod<Outcome>(
  run: TestRun,
  api: KubernetesApi,
  { argument, isCurrent, shape }: PodTest<Outcome>,
): Promise<PodResult<Outcome>> {
  const { signal, timeout } = run;
  const settings = (await find(api, Secrets, { ...SCHEDULE_SECRET, signal }))?.data[FILES.settings] ?? "";
  const installed = settingsShape.safeParse(parseJson(Buffer.from(settings, "base64").toString())).data;
  const cronJob = await readIfExists(api, { path: CRON_JOB_PATH, shape: cronJobShape, signal });
  if (cronJob === undefined || installed === undefined || !isCurrent(installed))
    return describeMismatch(argument);
  const { metadata, spec } = cronJob.spec.jobTemplate.spec.template;
  const key = { namespace: STORAGE_NAMESPACE, name: `${argument}-${randomBytes(4).toString("hex")}` };
  const containers = spec.containers.map((container) => ({ ...container, args: [argument] }));
  await createObject(api, Pods, { metadata: { ...metadata, ...key }, spec: { ...spec, containers } }, signal);
  const pod = await waitAndRemove(run, api, key);
  const outcome = pod && readOutcome(pod, shape);
  if (outcome !== undefined) return { outcome };
  const message = `the test pod ${pod === undefined ? `did not finish within ${timeout / 1000} s` : "failed"}`;
  return { state: "unknown", message, hint: `${KUBECTL} get events` };
}

export function readOutcome<Outcome>(pod: Pod, shape: z.ZodType<Outcome>): Outcome | undefined {
  const [status] = listContainerStatuses(pod);
  return shape.safeParse(parseJson(status?.state.terminated?.message ?? "")).data;
}

async function waitAndRemove({ report, timeout, signal }: TestRun, api: KubernetesApi, key: ObjectKey) {
  const readFinished = async () => {
    const pod = await get(api, Pods, { ...key, signal });
    return hasFinished(pod) ? pod : undefined;
  };
  try {
    return await tryPoll(readFinished, { interval: 500, timeout, signal });
  } finally {
    // Also after an interruption.
    await warnOnFailure(report, remove(api, Pods, { ...key, signal: undefined }));
  }
}
