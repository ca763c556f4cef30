import type { CastleNode } from "./castle.ts";

export const ZONE_LABEL = "topology.kubernetes.io/zone";

const RESERVED = /^([^/]+\.)?(kubernetes|k8s)\.io\//;
const OPEN_TO_KUBELETS = [
  /^([^/]+\.)?(kubelet|node)\.kubernetes\.io\//,
  /^(topology|failure-domain\.beta)\.kubernetes\.io\/(region|zone)$/,
  /^kubernetes\.io\/(arch|hostname|os)$/,
  /^beta\.kubernetes\.io\/(arch|instance-type|os)$/,
];

/**
 * Whether Talos can put this label on the node. A worker has only its kubelet's credentials, which the NodeRestriction
 * admission plugin limits. One refused label blocks all others.
 */
export function canTalosSetLabel({ role }: Pick<CastleNode, "role">, key: string): boolean {
  return role === "controlplane" || !RESERVED.test(key) || OPEN_TO_KUBELETS.some((open) => open.test(key));
}

export function buildTopologyLabels(castle: string, host: string): Readonly<Record<string, string>> {
  return { "topology.kubernetes.io/region": castle, [ZONE_LABEL]: host };
}
