import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Secrets } from "../../../clients/kubernetes/model/core.ts";
import { hasFinished, listContainerStatuses, type Pod } from "../../../clients/kubernetes/model/pod.ts";
import { get } from "../../../clients/kubernetes/model/read.ts";
import { patchObject } from "../../../clients/kubernetes/model/write.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runStep } from "../../../support/journal/step.ts";
import { parseJson } from "../../../support/json.ts";
import { quoteMessage } from "../../../support/quote.ts";
import { sha256 } from "../../../support/sha256.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { SCHEDULE_SECRET } from "../take/protection.ts";
import { PROVEN_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { type LocationResult, locationResultShape, TEST_LOCATION } from "./location-test.ts";
import { SCHEDULE_FILES, type ScheduleSettings, settingsShape } from "../../../formats/backup/schedule.ts";
import { runSchedulePod } from "./test-pod.ts";

type ProofRun = Pick<CastleRun, "castle" | "report" | "signal" | "timeout">;

const STEP = { id: "backup-location", title: "A pod writes to the backup location" };

/**
 * Lets a pod like the schedule's own write to the location, unless one has done so with the same location and key,
 * and from the same network. It takes no backup.
 * @throws CastleError backup/schedule, lifecycle/timed-out, kubernetes/…
 */
export async function proveSchedule(run: ProofRun, api: KubernetesApi): Promise<void> {
  const { castle, report, signal } = run;
  const { metadata, data } = await withApiRetry(run, () => get(api, Secrets, { ...SCHEDULE_SECRET, signal }));
  const settings = settingsShape.parse(
    parseJson(Buffer.from(data[SCHEDULE_FILES.settings] ?? "", "base64").toString()),
  );
  const { place, s3, sftp, hypervisor } = settings;
  const { cidr, dns } = castle.network;
  const digest = sha256(
    JSON.stringify([place, s3, sftp, data[SCHEDULE_FILES.authority] ?? "", hypervisor, cidr, dns]),
  );
  if (metadata.annotations[PROVEN_ANNOTATION] === digest) return;
  const onPending = (pod: Pod) => report({ type: "progress", id: STEP.id, message: describePod(pod) });
  await runStep(report, STEP, async () => {
    const pod = await withApiRetry(run, () => runSchedulePod({ ...run, onPending }, api, TEST_LOCATION));
    assertPassed(settings, pod);
    const proof = { metadata: { annotations: { [PROVEN_ANNOTATION]: digest } } };
    await withApiRetry(run, () => patchObject(api, Secrets, { ...SCHEDULE_SECRET, signal }, proof));
    return { detail: `from ${pod?.spec.nodeName}` };
  });
}

function assertPassed(settings: ScheduleSettings, pod: Pod | undefined): void {
  const [status] = pod === undefined ? [] : listContainerStatuses(pod);
  const result = locationResultShape.safeParse(parseJson(status?.state.terminated?.message ?? "")).data;
  if (result?.state === "writable") return;
  if (result !== undefined)
    throw new CastleError("backup/schedule", {
      message: `Scheduled backups will fail, because a pod on ${pod?.spec.nodeName} cannot write to ${settings.place}. ${quoteMessage(result.message)}`,
      hint: chooseHint(settings, result),
    });
  throw new CastleError(pod === undefined || hasFinished(pod) ? "backup/schedule" : "lifecycle/timed-out", {
    message: `It is unknown whether scheduled backups work, because the pod that tests ${settings.place} has no result: ${pod === undefined ? "the CronJob was deleted" : describePod(pod)}`,
    hint: `castle kubectl -- -n ${STORAGE_NAMESPACE} get events shows more; then run castle up`,
  });
}

/** The pod's own hints are for a shell, in which the owner could set variables. */
export function chooseHint(
  { sftp }: Pick<ScheduleSettings, "sftp">,
  { message, hint }: Extract<LocationResult, { state: "failed" }>,
): string {
  const setting = sftp === undefined ? "AWS_ENDPOINT_URL_S3, with the access key exported too" : "backup.to";
  if (/ENOTFOUND|EAI_|getaddrinfo/.test(message))
    return `pods resolve names only through network.dns, without mDNS or this machine's hosts file, search domains, and VPN. Use the server's IP address or full DNS name in ${setting}; then run castle up`;
  if (/cannot be reached|(?:does|did) not respond(?!.*certificate)/.test(message))
    return `let the nodes reach the server through your routers and firewalls, or use another address in ${setting}; then run castle up`;
  return `${hint?.replace(/; then run the command again$/, "") ?? "fix the cause"}${hint?.includes("\n") ? "\nThen" : "; then"} run castle up`;
}

function describePod(pod: Pod): string {
  const { waiting, terminated } = listContainerStatuses(pod)[0]?.state ?? {};
  const unscheduled = pod.status.conditions.find(
    ({ type, status }) => type === "PodScheduled" && status === "False",
  );
  const { reason, message } = waiting ?? terminated ?? unscheduled ?? {};
  return (
    quoteMessage([reason, message].filter(Boolean).join(": ")) ||
    `it is ${pod.status.phase.toLowerCase() || "pending"}`
  );
}
