import { hasEnded } from "../../../clients/talos/service-state.ts";
import { staticPodNames } from "../control-plane-pods.ts";
import type { Rule, FindingBody } from "../rule.ts";
import { type Examination, reachableNodes } from "../examination.ts";

export const kubeletEnded: Rule = {
  id: "kubelet-ended",
  title: "The kubelet has stopped and does not restart",
  diagnose: ({ examination }) => {
    if (examination === undefined) return [];
    return reachableNodes(examination).flatMap(({ node, services }): FindingBody | [] => {
      const kubelet = services.find(({ id }) => id === "kubelet");
      if (kubelet === undefined || !hasEnded(kubelet)) return [];
      return {
        severity: "critical",
        object: node.name,
        message: "its kubelet has stopped, so its pods are unmanaged and the node is considered down",
        evidence: [`${node.name}: service kubelet ${kubelet.state}: ${kubelet.message}`],
        fix: "start the kubelet; castle up also does this",
        command: `castle talosctl -- -n ${node.address} service kubelet start`,
        symptoms: [...staticPodNames(node), ...listAffectedWorkloads(examination, node.name)],
      };
    });
  },
};

/** The workloads whose missing pods are all on this node. */
function listAffectedWorkloads({ cluster }: Examination, node: string): readonly string[] {
  if (cluster.unreachable !== undefined) return [];
  return cluster.workloads.flatMap(({ kind, namespace, name, wanted, ready }) => {
    const lost = cluster.pods.filter(
      (pod) =>
        pod.node === node && !pod.ready && pod.namespace === namespace && pod.name.startsWith(`${name}-`),
    );
    return wanted - ready <= lost.length ? [`${kind} ${namespace}/${name}`] : [];
  });
}
