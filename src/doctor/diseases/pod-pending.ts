import { z } from "zod";
import { conditionShape } from "../../kubernetes/conditions.ts";
import { findRefusal } from "../../kubernetes/unschedulable.ts";
import { SETTLE_MS, measureAge } from "../age.ts";
import type { Disease, DiagnosisBody } from "../disease.ts";
import { listLivePods } from "../manifests/live-pods.ts";
import { type Manifest, objectName } from "../manifests/manifest.ts";
import { listClaims } from "../manifests/pod-references.ts";
import { editCommand } from "../remedy.ts";

const UNBOUND = /unbound immediate PersistentVolumeClaims|persistent volumes to bind/;
const MISSING_CLAIM = /persistentvolumeclaim "\S+" not found/;

const Node = z.object({
  spec: z.object({ unschedulable: z.boolean().default(false) }).prefault({}),
  status: z.object({ conditions: z.array(conditionShape).default([]) }),
});

/** The scheduler reports the cause only in a pod condition. */
export const podPending: Disease = {
  id: "pod-pending",
  title: "A pod cannot be scheduled",
  requiredKinds: ["Pod", "Node", "Deployment", "DaemonSet", "StatefulSet"],
  diagnose: (input) => {
    const { at, manifests } = input;
    // Spread replicas are expected to be pending while a node is down.
    if (at === undefined || manifests.some(isNodeAway)) return [];
    return listLivePods(manifests).flatMap(({ manifest, workload, conditions }): DiagnosisBody[] => {
      const refusal = findRefusal(conditions);
      if (refusal === undefined || measureAge(input, refusal.condition.lastTransitionTime) < SETTLE_MS)
        return [];
      const { message, condition } = refusal;
      const fix = MISSING_CLAIM.test(message) ? "create the claim, or correct claimName" : refusal.fix;
      const object = objectName(workload);
      return [
        {
          severity: "warning",
          object,
          cause: object,
          ...(UNBOUND.test(message) ? { explainedBy: listClaims(manifest), isOnlySymptom: true } : {}),
          message: `one of its pods cannot be scheduled: ${message}`,
          evidence: [`${objectName(manifest)}: ${condition.message ?? ""}`],
          ...(fix === undefined ? {} : { fix }),
          command: editCommand(input, workload),
        },
      ];
    });
  },
};

function isNodeAway({ kind, body }: Manifest): boolean {
  const node = kind === "Node" ? Node.safeParse(body).data : undefined;
  if (node === undefined) return false;
  return (
    node.spec.unschedulable ||
    node.status.conditions.some(({ type, status }) => type === "Ready" && status !== "True")
  );
}
