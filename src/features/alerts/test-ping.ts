import { randomBytes } from "node:crypto";
import { type PingResult, pingResultShape } from "../../cluster/backup/files/ping.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { expandValues } from "../../spec/locked-files.ts";
import type { Secret } from "../../support/secret.ts";
import { TEST_PING } from "../../cluster/backup/schedule/settings.ts";
import { SCHEDULE_NAME, SCHEDULED } from "../../cluster/backup/schedule/status.ts";
import { KUBECTL, readOutcome, runTestPod } from "./test-pod.ts";
import type { TestRun } from "./test-receivers.ts";
import type { TestResult } from "./documents.ts";

const name = "ping";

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
  const { castle, signal } = run;
  const token = castle.backup.pingToken && expandValues(castle, castle.backup.pingToken).reveal();
  const tested = await runTestPod(run, api, {
    argument: TEST_PING,
    isCurrent: ({ ping, pingToken }) => ping === url.reveal() && pingToken === token,
    shape: pingResultShape,
  });
  if (!("outcome" in tested)) return { ...tested, name };
  const result = tested.outcome;
  const last = "reason" in result ? undefined : await readLastPing(api, signal);
  // A log entry that was accepted shows that the URL works by now.
  if (last === undefined || !("reason" in last) || (last.state === "failed" && result.state === "accepted"))
    return describePing(result, "the cluster");
  return {
    name,
    state: "failed",
    message: `the server is reachable, but the ping after the last backup ${last.state === "failed" ? "failed" : "was not sent"}: ${last.reason}`,
    hint: `once that is fixed, start a backup: ${KUBECTL} create job backup-${randomBytes(4).toString("hex")} --from=cronjob/${SCHEDULE_NAME}`,
  };
}

async function readLastPing(api: KubernetesApi, signal: AbortSignal): Promise<PingResult | undefined> {
  const [last] = (await list(api, Pods, { ...SCHEDULED, fieldSelector: "status.phase=Succeeded", signal }))
    .filter(({ metadata }) => metadata.ownerReferences.length > 0)
    .toSorted((one, other) => (other.status.startTime ?? "").localeCompare(one.status.startTime ?? ""));
  return last && readOutcome(last, pingResultShape);
}
