import type { Node } from "../../clients/kubernetes/model/core.ts";
import { findCondition, isReady } from "../../clients/kubernetes/model/meta.ts";
import { LonghornNodes, LonghornReplicas } from "../../clients/kubernetes/model/operators.ts";
import { type Api, listIfServed } from "../../clients/kubernetes/model/read.ts";

interface Replica {
  readonly volumeName: string;
  readonly nodeID: string;
  readonly healthyAt: string;
  /** Longhorn has seen no failure. That proves little for a detached volume, whose replicas do not run. */
  readonly isComplete: boolean;
  /** It is complete, and its disk is ready. */
  readonly isIntact: boolean;
  readonly isRebuilding: boolean;
}

/** @throws CastleError kubernetes/… */
export async function listReplicas(api: Api, signal: AbortSignal): Promise<readonly Replica[]> {
  const [replicas = [], storageNodes = []] = await Promise.all([
    listIfServed(api, LonghornReplicas, { signal }),
    listIfServed(api, LonghornNodes, { signal }),
  ]);
  return replicas.map(
    ({ spec: { volumeName, nodeID, diskID, healthyAt, failedAt }, status: { currentState } }) => {
      const disks = storageNodes.find(({ metadata }) => metadata.name === nodeID)?.status.diskStatus ?? {};
      const hasDisk = Object.values(disks).some(
        (status) => status.diskUUID === diskID && isReady({ status }),
      );
      const isComplete = failedAt === "" && healthyAt !== "";
      const isRebuilding = failedAt === "" && healthyAt === "" && currentState === "running";
      return { volumeName, nodeID, healthyAt, isComplete, isIntact: isComplete && hasDisk, isRebuilding };
    },
  );
}

/** A Node that is down may have lost its disk, and one that is newer than the replica may be another machine. */
export function isKnownToHaveData({ isIntact, nodeID, healthyAt }: Replica, nodes: readonly Node[]): boolean {
  const node = nodes.find(({ metadata }) => metadata.name === nodeID);
  if (!isIntact || node === undefined || findCondition(node, "Ready", "Unknown") !== undefined) return false;
  return Date.parse(node.metadata.creationTimestamp ?? healthyAt) <= Date.parse(healthyAt);
}
