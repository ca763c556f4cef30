import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { planReceivers } from "../../cluster/backup/schedule/install-schedule.ts";
import { deliveriesShape } from "../../cluster/backup/schedule/notification.ts";
import { TEST_RECEIVERS } from "../../cluster/backup/schedule/settings.ts";
import type { TestResult } from "./documents.ts";
import { runTestPod } from "./test-pod.ts";
import type { TestRun } from "./test-receivers.ts";

/** Has a pod notify the receivers as a failed backup would. @throws CastleError kubernetes/…, secrets/… */
export async function testJobReceivers(run: TestRun, api: KubernetesApi): Promise<readonly TestResult[]> {
  const wanted = planReceivers(run.castle) ?? [];
  const tested = await runTestPod(run, api, {
    argument: TEST_RECEIVERS,
    isCurrent: ({ receivers }) => JSON.stringify(receivers) === JSON.stringify(wanted),
    shape: deliveriesShape,
  });
  if (!("outcome" in tested)) return wanted.map(({ name }) => ({ ...tested, name }));
  return tested.outcome.map(({ name, result }) =>
    "reason" in result
      ? {
          name,
          state: "failed",
          message: `${result.reason}, from the cluster`,
          hint: `correct monitoring.receivers.${name} or its value, and run castle up`,
        }
      : { name, state: "accepted", message: "accepted the notification" },
  );
}
