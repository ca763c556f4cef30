import type { Network } from "../../../spec/castle.ts";
import type { ClusterExamination } from "../examination.ts";
import {
  describeReadiness,
  findSystemWorkload,
  INSTALL_NETWORK,
  lacksNetwork,
  listAgents,
  POD_NETWORK,
  type SystemWorkload,
} from "../pod-network.ts";
import { objectName } from "../../../manifests/read/objects/manifest.ts";
import { critical, suggest } from "../advice.ts";
import { type FindingBody, onCluster, type Rule } from "../rule.ts";

const CILIUM_OPERATOR = "cilium-operator";

/** The workloads that all other pods depend on. */
export function listSystemWorkloads(
  network: Network,
  cluster: ClusterExamination,
): readonly SystemWorkload[] {
  const expect = (isConfigured: boolean, kind: SystemWorkload["kind"], name: string) =>
    isConfigured
      ? [findSystemWorkload(cluster, kind, name)]
      : cluster.workloads.filter(
          (one) => one.namespace === "kube-system" && one.name === name && one.wanted > 0,
        );
  return [
    ...expect(network.kubeProxy, "DaemonSet", "kube-proxy"),
    ...listAgents(network, cluster),
    ...expect(network.cni === "cilium", "Deployment", CILIUM_OPERATOR),
    ...expect(network.coreDns, "Deployment", "coredns"),
  ];
}

export const systemWorkloads: Rule = {
  id: "system-workloads",
  title: "The pod network, Services and cluster DNS are ready",
  diagnose: onCluster(({ castle: { network }, cluster }) => {
    if (cluster.unreachable !== undefined) return { unknown: cluster.unreachable };
    if (lacksNetwork(network, cluster)) {
      return [critical(POD_NETWORK, "no CNI is running", INSTALL_NETWORK)];
    }
    return listSystemWorkloads(network, cluster).flatMap((workload): FindingBody | [] => {
      const { kind, namespace, name, ready, wanted } = workload;
      // The Cilium chart requests two operators, but each node can run only one.
      const possible = name === CILIUM_OPERATOR ? Math.min(wanted, cluster.nodes.length) : wanted;
      if (ready > 0 && ready >= possible) return [];
      return {
        severity: ready === 0 ? "critical" : "warning",
        object: objectName(workload),
        message: describeReadiness(workload),
        ...suggest(`castle kubectl -- -n ${namespace} describe ${kind.toLowerCase()} ${name}`),
      };
    });
  }),
};
