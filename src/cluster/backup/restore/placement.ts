import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { get } from "../../../clients/kubernetes/model/read.ts";
import { formatClaim, type VolumeLocation } from "../../../manifests/platform/storage/layout.ts";
import { listVolumes, type Overview } from "../volumes/overview.ts";
import { listStoppablePods, type VolumeAccess } from "../volumes/stop-workloads.ts";

/**
 * Warns of the usual reasons why a pod cannot follow its volume to a node.
 * @throws as `listStoppablePods`
 */
export async function checkPlacement(
  access: VolumeAccess,
  overview: Overview,
  { claim, node }: VolumeLocation,
): Promise<void> {
  const { api, report, signal } = access;
  const { metadata, spec } = await get(api, Nodes, { name: node, signal });
  const neighbors = listVolumes(overview).filter(
    (one) => one.claim.namespace === claim.namespace && one.claim.name !== claim.name,
  );
  for (const { pod, nodeSelector, toleratedKeys } of await listStoppablePods(access, [claim])) {
    const warn = (reason: string, hint = "change the workload, or choose another node") =>
      report({ type: "warning", message: `${pod} cannot start on ${node} while ${reason}`, hint });
    for (const [key, value] of Object.entries(nodeSelector)) {
      if (metadata.labels[key] !== value) warn(`it selects nodes with ${key}=${value}`);
    }
    for (const { key, effect } of spec.taints) {
      if (effect !== "PreferNoSchedule" && !toleratedKeys.some((one) => one === key || one === ""))
        warn(`the node has the taint ${key}`);
    }
    for (const { claim: other, pods, boundNode = node } of neighbors) {
      if (pods.includes(pod) && boundNode !== node)
        warn(
          `its volume ${other.name} is on ${boundNode}`,
          `castle volumes move ${formatClaim(other)} --to ${node}`,
        );
    }
  }
}
