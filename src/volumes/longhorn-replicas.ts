import type { Node } from "../kubernetes/model/core.ts";
import { findCondition, isReady } from "../kubernetes/model/meta.ts";
import { LonghornNodes, LonghornReplicas } from "../kubernetes/model/operators.ts";
import { type Api, listIfServed } from "../kubernetes/model/read.ts";

/**
 * Longhorn's replicas, and whether each is known to have its data. `failedAt` alone does not show that, because the
 * replicas of a detached volume do not run.
 */
export async function assessReplicas(api: Api, nodes: readonly Node[], signal: AbortSignal) {
  const [replicas = [], storageNodes = []] = await Promise.all([
    listIfServed(api, LonghornReplicas, { signal }),
    listIfServed(api, LonghornNodes, { signal }),
  ]);
  return replicas.map(({ spec: { volumeName, nodeID, diskID, healthyAt, failedAt } }) => {
    const disks = storageNodes.find(({ metadata }) => metadata.name === nodeID)?.status.diskStatus ?? {};
    const hasDisk = Object.values(disks).some((status) => status.diskUUID === diskID && isReady({ status }));
    return {
      volumeName,
      nodeID,
      isIntact: failedAt === "" && hasDisk && keepsReplica(nodes, nodeID, healthyAt),
    };
  });
}

/** A Node that is down may have lost its disk, and one that is newer than the replica may be another machine. */
function keepsReplica(nodes: readonly Node[], name: string, healthyAt: string): boolean {
  const node = nodes.find(({ metadata }) => metadata.name === name);
  if (node === undefined || findCondition(node, "Ready", "Unknown") !== undefined) return false;
  return Date.parse(node.metadata.creationTimestamp ?? healthyAt) <= Date.parse(healthyAt);
}
