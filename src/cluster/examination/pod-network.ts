import type { Network } from "../../spec/castle.ts";
import type { ClusterExamination, WorkloadState } from "./examination.ts";

export type NetworkChoice = Pick<Network, "cni" | "kubeProxy">;

/** The object of findings about a network that has no workload. */
export const POD_NETWORK = "pod network";
export const INSTALL_NETWORK =
  "install your CNI, or add it to network.bootstrap in castle.yaml and run castle up";

export interface SystemWorkload extends WorkloadState {
  readonly isMissing?: true;
}

export function findSystemWorkload(
  { workloads }: ClusterExamination,
  kind: WorkloadState["kind"],
  name: string,
): SystemWorkload {
  const namespace = "kube-system";
  const found = workloads.find(
    (one) => one.kind === kind && one.namespace === namespace && one.name === name,
  );
  return found ?? { kind, namespace, name, wanted: 0, ready: 0, isMissing: true };
}

/** The DaemonSets that connect pods. With `cni: none`, these are the ones that run. */
export function listAgents({ cni }: NetworkChoice, cluster: ClusterExamination): readonly SystemWorkload[] {
  if (cni === "none") return cluster.workloads.filter((one) => one.isNetworkAgent === true && one.wanted > 0);
  return [findSystemWorkload(cluster, "DaemonSet", cni === "flannel" ? "kube-flannel" : "cilium")];
}

export interface UnconnectedNode {
  readonly name: string;
  readonly message: string;
}

/** The nodes whose kubelet finds no CNI configuration, with its message. */
export function listUnconnectedNodes({ nodes }: ClusterExamination): readonly UnconnectedNode[] {
  return nodes.flatMap(({ name, badConditions }) =>
    badConditions.flatMap(({ message }) =>
      message.includes("NetworkPluginNotReady") ? { name, message } : [],
    ),
  );
}

/** CNI files on the nodes can connect pods without an agent, but they cannot replace kube-proxy. */
export function needsAgent({ cni, kubeProxy }: NetworkChoice): boolean {
  return cni !== "none" || !kubeProxy;
}

export function lacksNetwork(network: NetworkChoice, cluster: ClusterExamination): boolean {
  if (listAgents(network, cluster).length > 0) return false;
  return needsAgent(network) || listUnconnectedNodes(cluster).length > 0;
}

export function describeReadiness({ isMissing, ready, wanted }: SystemWorkload): string {
  return isMissing ? "it does not exist" : `${ready} of ${wanted} are ready`;
}
