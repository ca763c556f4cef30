import { type Node, Nodes } from "../../../clients/kubernetes/model/core.ts";
import { findCondition } from "../../../clients/kubernetes/model/meta.ts";
import { findRefusal } from "../../../clients/kubernetes/unschedulable.ts";
import { SETTLE_MS, measureAge } from "../age.ts";
import type { Rule, FindingBody } from "../rule.ts";
import { selectObjects } from "../../../manifests/read/objects/live-objects.ts";
import { listLivePods } from "../../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { editCommand } from "../../../manifests/read/remedy.ts";

const UNBOUND = /unbound immediate PersistentVolumeClaims|persistent volumes to bind/;
const MISSING_CLAIM = /persistentvolumeclaim "\S+" not found/;

/** The scheduler reports the cause only in a pod condition. */
export const podPending: Rule = {
  id: "pod-pending",
  title: "A pod cannot be scheduled",
  requiredKinds: ["Pod", "Node", "Deployment", "DaemonSet", "StatefulSet"],
  diagnose: (input) => {
    const { at, manifests } = input;
    // Spread replicas are expected to be pending while a node is down.
    if (at === undefined || selectObjects(manifests, Nodes).some(isNodeAway)) return [];
    return listLivePods(manifests).flatMap(({ manifest, workload, conditions, claims }): FindingBody | [] => {
      const refusal = findRefusal(conditions);
      if (refusal === undefined || measureAge(input, refusal.condition.lastTransitionTime) < SETTLE_MS)
        return [];
      const { message, condition } = refusal;
      const fix = MISSING_CLAIM.test(message) ? "create the claim, or correct claimName" : refusal.fix;
      const object = objectName(workload);
      return {
        severity: "warning",
        object,
        cause: object,
        ...(UNBOUND.test(message) ? { explainedBy: claims, isOnlySymptom: true } : {}),
        message: `one of its pods cannot be scheduled: ${message}`,
        evidence: [`${objectName(manifest)}: ${condition.message ?? ""}`],
        ...(fix === undefined ? {} : { fix }),
        command: editCommand(input, workload),
      };
    });
  },
};

function isNodeAway(node: Node): boolean {
  return node.spec.unschedulable || (findCondition(node, "Ready")?.status ?? "True") !== "True";
}
