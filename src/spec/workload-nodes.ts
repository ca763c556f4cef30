import type { Castle, CastleNode } from "./castle.ts";
import { readWorkloads } from "./patch-facts.ts";
import { listUserPatches } from "./patch-translation.ts";

/** Whether none of the node's taints in the spec keeps pods away. */
export function isUntainted({ taints }: CastleNode): boolean {
  return taints.every(({ effect }) => effect === "PreferNoSchedule");
}

/** The nodes that take pods without tolerations. */
export function listWorkloadNodes({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter((node) => node.workloads && isUntainted(node));
}

/** The nodes with a data disk for volumes; none: the cluster has no storage. */
export function listStorageNodes({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter(({ storage }) => storage !== undefined);
}

/** Whether one node is the whole cluster and runs its pods, so that no pod can outlast a restart. */
export function isSingleNode(castle: Pick<Castle, "nodes">): boolean {
  return castle.nodes.length === 1 && listWorkloadNodes(castle).length === 1;
}

/**
 * The workload nodes that the platform's manifests count on. Control planes that a patch opens are left out, so that
 * clusters that already run with such a patch keep their manifests.
 */
export function listPlatformNodes(castle: Castle): readonly CastleNode[] {
  return listWorkloadNodes(castle).filter(
    (node) =>
      node.role === "worker" || !listUserPatches(castle, node).some((patch) => readWorkloads(patch) === true),
  );
}
