/* Runs the program of scheduled backups in a pod like the backup's own, with an argument that makes it only test. */
import type { z } from "zod";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Secrets } from "../../clients/kubernetes/model/core.ts";
import { hasFinished, listContainerStatuses, type Pod } from "../../clients/kubernetes/model/pod.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import { SCHEDULE_SECRET } from "../../cluster/backup/take/protection.ts";
import { SCHEDULE_FILES, type ScheduleSettings, settingsShape } from "../../formats/backup/schedule.ts";
import { runSchedulePod } from "../../cluster/backup/schedule/test-pod.ts";
import { STORAGE_NAMESPACE } from "../../manifests/platform/storage/layout.ts";
import { parseJson } from "../../support/json.ts";
import type { TestResult } from "./documents.ts";
import { describeMismatch, type TestRun } from "./test-receivers.ts";

export const KUBECTL = `castle kubectl -- -n ${STORAGE_NAMESPACE}`;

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
  const settings =
    (await find(api, Secrets, { ...SCHEDULE_SECRET, signal }))?.data[SCHEDULE_FILES.settings] ?? "";
  const installed = settingsShape.safeParse(parseJson(Buffer.from(settings, "base64").toString())).data;
  const pod = installed && isCurrent(installed) ? await runSchedulePod(run, api, argument) : undefined;
  if (pod === undefined) return describeMismatch(argument);
  const outcome = readOutcome(pod, shape);
  if (outcome !== undefined) return { outcome };
  const message = `the test pod ${hasFinished(pod) ? "failed" : `did not finish within ${timeout / 1000} s`}`;
  return { state: "unknown", message, hint: `${KUBECTL} get events` };
}

export function readOutcome<Outcome>(pod: Pod, shape: z.ZodType<Outcome>): Outcome | undefined {
  const [status] = listContainerStatuses(pod);
  return shape.safeParse(parseJson(status?.state.terminated?.message ?? "")).data;
}
