import { randomBytes } from "node:crypto";
import { z } from "zod";
import { type PingResult, pingResultShape } from "../../cluster/backup/files/ping.ts";
import { warnOnFailure } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Secrets } from "../../clients/kubernetes/model/core.ts";
import type { ObjectKey } from "../../clients/kubernetes/model/kind.ts";
import { hasFinished, listContainerStatuses, type Pod, Pods } from "../../clients/kubernetes/model/pod.ts";
import { find, get, list, remove } from "../../clients/kubernetes/model/read.ts";
import { createObject } from "../../clients/kubernetes/model/write.ts";
import { readIfExists } from "../../clients/kubernetes/read-resource.ts";
import { SCHEDULE_SECRET } from "../../cluster/backup/protection.ts";
import { expandValues } from "../../spec/locked-files.ts";
import { parseJson } from "../../support/json.ts";
import { tryPoll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import { STORAGE_NAMESPACE } from "../../manifests/platform/storage/layout.ts";
import { FILES, settingsShape, TEST_PING } from "../../cluster/backup/volumes/schedule/settings.ts";
import { CRON_JOB_PATH, SCHEDULE_NAME, SCHEDULED } from "../../cluster/backup/volumes/schedule/status.ts";
import { describeMismatch, type TestRun } from "./test-receivers.ts";
import type { TestResult } from "./documents.ts";

const name = "ping";
const KUBECTL = `castle kubectl -- -n ${STORAGE_NAMESPACE}`;

const templateShape = z.object({
  metadata: z.object({ labels: z.record(z.string(), z.string()) }),
  spec: z.looseObject({ containers: z.array(z.looseObject({})) }),
});
const cronJobShape = z.object({
  spec: z.object({ jobTemplate: z.object({ spec: z.object({ template: templateShape }) }) }),
});

export function describePing(result: PingResult, from: string): TestResult {
  if (result.state === "failed") {
    const hint = "correct backup.ping or its value, and run castle up";
    return { name, state: "failed", message: `${result.reason}, from ${from}`, hint };
  }
  return result.state === "accepted"
    ? { name, state: "accepted", message: "accepted a log entry, which does not count as a backup" }
    : {
        name,
        state: "ready",
        message: `the server is reachable from ${from}; only a real backup calls the URL`,
      };
}

/** Tests the ping from a pod like the backup's own. @throws CastleError kubernetes/… */
export async function testScheduledPing(run: TestRun, api: KubernetesApi, url: Secret): Promise<TestResult> {
  const { castle, signal, timeout } = run;
  const token = castle.backup.pingToken && expandValues(castle, castle.backup.pingToken).reveal();
  const settings = (await find(api, Secrets, { ...SCHEDULE_SECRET, signal }))?.data[FILES.settings] ?? "";
  const installed = settingsShape.safeParse(parseJson(Buffer.from(settings, "base64").toString())).data;
  const cronJob = await readIfExists(api, { path: CRON_JOB_PATH, shape: cronJobShape, signal });
  if (cronJob === undefined || installed?.ping !== url.reveal() || installed.pingToken !== token)
    return describeMismatch(name);
  const { metadata, spec } = cronJob.spec.jobTemplate.spec.template;
  const key = { namespace: STORAGE_NAMESPACE, name: `${TEST_PING}-${randomBytes(4).toString("hex")}` };
  const containers = spec.containers.map((container) => ({ ...container, args: [TEST_PING] }));
  await createObject(api, Pods, { metadata: { ...metadata, ...key }, spec: { ...spec, containers } }, signal);
  const pod = await waitAndRemove(run, api, key);
  const result = pod && readResult(pod);
  if (result === undefined) {
    const message = `the test pod ${pod === undefined ? `did not finish within ${timeout / 1000} s` : "failed"}`;
    return { name, state: "unknown", message, hint: `${KUBECTL} get events` };
  }
  const last = "reason" in result ? undefined : await readLastPing(api, signal);
  // A log entry that was accepted shows that the URL works by now.
  if (last === undefined || !("reason" in last) || (last.state === "failed" && result.state === "accepted"))
    return describePing(result, "the cluster");
  return {
    name,
    state: "failed",
    message: `the server is reachable, but the ping after the last backup ${last.state === "failed" ? "failed" : "was not sent"}: ${last.reason}`,
    hint: `once that is fixed, start a backup: ${KUBECTL} create job backup-${key.name.slice(-8)} --from=cronjob/${SCHEDULE_NAME}`,
  };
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

function readResult(pod: Pod): PingResult | undefined {
  const [status] = listContainerStatuses(pod);
  return pingResultShape.safeParse(parseJson(status?.state.terminated?.message ?? "")).data;
}

async function readLastPing(api: KubernetesApi, signal: AbortSignal): Promise<PingResult | undefined> {
  const [last] = (await list(api, Pods, { ...SCHEDULED, fieldSelector: "status.phase=Succeeded", signal }))
    .filter(({ metadata }) => metadata.ownerReferences.length > 0)
    .toSorted((one, other) => (other.status.startTime ?? "").localeCompare(one.status.startTime ?? ""));
  return last && readResult(last);
}
