import type { Castle } from "../../spec/castle.ts";
import { listPlatformNodes } from "../../spec/workload-nodes.ts";

/** The numeric user of "nobody": images whose USER is a name, or root, cannot pass runAsNonRoot without it. */
const NOBODY = 65534;

/** Security context of a container that Pod Security "restricted" admits. */
export const restrictedContainer = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  readOnlyRootFilesystem: true,
} as const;

/** Security context of its pod. */
export const restrictedPod = {
  fsGroup: NOBODY,
  runAsGroup: NOBODY,
  runAsNonRoot: true,
  runAsUser: NOBODY,
  seccompProfile: { type: "RuntimeDefault" },
} as const;

export type PodSecurity = "privileged" | "restricted";

/** The Pod Security labels of a namespace. */
export function podSecurity(level: PodSecurity): Readonly<Record<string, string>> {
  const modes = level === "restricted" ? ["enforce", "audit", "warn"] : ["enforce"];
  return Object.fromEntries(modes.map((mode) => [`pod-security.kubernetes.io/${mode}`, level]));
}

/** A second replica protects against a node failure. With only one control plane it would just use resources. */
export function countReplicas(castle: Castle): number {
  const [first, second] = listPlatformNodes(castle);
  return first?.role === "controlplane" && second === undefined ? 1 : 2;
}

/**
 * Spreads replicas across nodes, per revision so that a rolling update can be scheduled. A replica on a failed node is
 * not replaced until the node returns, because two pods on one node add no redundancy. Nodes with untolerated taints do
 * not count as empty; otherwise a third replica could not be scheduled.
 */
export function spread(selector: Readonly<Record<string, string>>, castle: Castle): readonly object[] {
  const nodes = listPlatformNodes(castle).length;
  return [
    {
      labelSelector: { matchLabels: selector },
      matchLabelKeys: ["pod-template-hash"],
      maxSkew: 1,
      ...(nodes < 2 ? {} : { minDomains: 2 }),
      nodeTaintsPolicy: "Honor",
      topologyKey: "kubernetes.io/hostname",
      whenUnsatisfiable: nodes < 2 ? "ScheduleAnyway" : "DoNotSchedule",
    },
  ];
}

/** Seconds that a pod stays on a node that stopped answering; the Kubernetes default is 300. */
const EVICT_AFTER_SECONDS = 15;

export const deadNodeTolerations = ["not-ready", "unreachable"].map((state) => ({
  effect: "NoExecute",
  key: `node.kubernetes.io/${state}`,
  operator: "Exists",
  tolerationSeconds: EVICT_AFTER_SECONDS,
}));
