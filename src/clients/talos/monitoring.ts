import { isMonitored, MONITORING_NAMESPACE } from "../../spec/monitoring.ts";
import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";

const ETCD_METRICS_PORT = 2381;

/**
 * Exposes control plane metrics. Talos binds the scheduler and controller manager to loopback, and an etcd client
 * certificate grants full access, whereas etcd's metrics listener serves only metrics.
 */
export function monitoringArgs(
  castle: Castle,
  node: CastleNode,
): { readonly etcd?: MachinePatch; readonly components?: MachinePatch } {
  if (!isMonitoredControlPlane(castle, node)) return {};
  return {
    etcd: { "listen-metrics-urls": `http://${node.address}:${ETCD_METRICS_PORT}` },
    // Both still require a token, which they check with the API.
    components: { "bind-address": "0.0.0.0" },
  };
}

/** Lets castle's exporter, and nothing outside its namespace, read the members of etcd through Talos. */
export function monitoringAccess(castle: Castle, node: CastleNode): MachinePatch {
  if (!isMonitoredControlPlane(castle, node)) return {};
  return {
    features: {
      kubernetesTalosAPIAccess: {
        enabled: true,
        allowedRoles: ["os:reader"],
        allowedKubernetesNamespaces: [MONITORING_NAMESPACE],
      },
    },
  };
}

function isMonitoredControlPlane(castle: Castle, { role }: CastleNode): boolean {
  return role === "controlplane" && isMonitored(castle);
}
