import { z } from "zod";
import { conditionShape } from "../../kubernetes/conditions.ts";
import { measureAge } from "../age.ts";
import type { DiagnosisBody, Disease, DoctorInput } from "../disease.ts";
import { type Warning, indexWarnings } from "../manifests/events.ts";
import { type Manifest, objectName } from "../manifests/manifest.ts";
import { editCommand } from "../remedy.ts";

const DENIED = /violates PodSecurity "([^"]+)": (.*)/s;
const WORKLOADS: ReadonlySet<string> = new Set(["Deployment", "DaemonSet", "StatefulSet", "Job"]);

const count = z.number().default(0);
const Workload = z.object({
  spec: z.object({ replicas: count }).prefault({}),
  status: z.object({
    conditions: z.array(conditionShape).default([]),
    replicas: count,
    desiredNumberScheduled: count,
    currentNumberScheduled: count,
    active: count,
  }),
});
/** Events stay for an hour. A controller that is refused tries again after 1000 s at the latest. */
const RECENT_MS = 20 * 60_000;

export const POD_SECURITY_FIX =
  "change the pod as the violations say, or label its Namespace pod-security.kubernetes.io/enforce with a level that allows it";

/** The workload is there, its pods never come, and `get pods` shows nothing at all. */
export const podSecurity: Disease = {
  id: "pod-security",
  title: "A namespace's Pod Security does not let a workload's pods in",
  requiredKinds: ["Deployment", "DaemonSet", "StatefulSet", "Event"],
  diagnose: (input) => {
    if (input.at === undefined) return [];
    const findWarnings = indexWarnings(input.manifests);
    return input.manifests
      .filter(({ kind }) => WORKLOADS.has(kind))
      .flatMap((workload): DiagnosisBody[] => {
        const [, level, violations] =
          DENIED.exec(findCreateError(input, workload, findWarnings(workload)) ?? "") ?? [];
        if (violations === undefined) return [];
        return [
          {
            severity: "critical",
            object: objectName(workload),
            cause: `${workload.namespace} ${violations}`,
            message: `its pods are refused: Pod Security "${level}" of namespace ${workload.namespace}`,
            evidence: violations.split(/(?<=\)), /),
            fix: POD_SECURITY_FIX,
            command: editCommand(input, workload),
          },
        ];
      });
  },
};

/** A Deployment has the error in a condition. Other workloads have events, which outlast the error. */
function findCreateError(
  input: DoctorInput,
  { kind, body }: Manifest,
  warnings: readonly Warning[],
): string | undefined {
  const workload = Workload.safeParse(body).data;
  if (workload === undefined) return undefined;
  const { spec, status } = workload;
  const conditions = status.conditions.filter((one) => one.status === "True");
  if (kind === "Deployment") return conditions.find(({ type }) => type === "ReplicaFailure")?.message;
  const lacksPods =
    kind === "Job"
      ? status.active === 0 && conditions.length === 0
      : status.replicas < spec.replicas || status.currentNumberScheduled < status.desiredNumberScheduled;
  const event = warnings.find(({ reason }) => reason === "FailedCreate");
  return lacksPods && measureAge(input, event?.lastTimestamp) <= RECENT_MS ? event?.message : undefined;
}
