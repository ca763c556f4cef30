import { z } from "zod";
import { defineKind } from "./kind.ts";
import { conditions, count, listOf, optionalText, struct, text, timestamp } from "./meta.ts";

/* The kinds of Rook, Longhorn and CloudNativePG, which keep copies of data on several nodes. */

const ROOK = "ceph.rook.io/v1";

export const CephClusters = defineKind(ROOK, "CephCluster", {
  status: struct({
    ceph: struct({
      /** HEALTH_OK, HEALTH_WARN or HEALTH_ERR. */
      health: text,
      /** The failing health checks, by codes such as OSD_DOWN. */
      details: z.record(z.string(), z.object({ message: text })).default({}),
      lastChecked: timestamp,
    }),
  }),
});

const poolShape = struct({
  /** Empty means host. */
  failureDomain: text,
  replicated: struct({ size: count, replicasPerFailureDomain: count }),
  erasureCoded: struct({ dataChunks: count, codingChunks: count }),
});
export type CephPool = z.infer<typeof poolShape>;

export const CephBlockPools = defineKind(ROOK, "CephBlockPool", { spec: poolShape });
export const CephFilesystems = defineKind(ROOK, "CephFilesystem", {
  spec: struct({ metadataPool: poolShape.nullable(), dataPools: listOf(poolShape) }),
});
export const CephObjectStores = defineKind(ROOK, "CephObjectStore", {
  spec: struct({ metadataPool: poolShape.nullable(), dataPool: poolShape.nullable() }),
});

const LONGHORN = "longhorn.io/v1beta2";

export const LonghornVolumes = defineKind(LONGHORN, "Volume", {
  spec: struct({ numberOfReplicas: count }),
  /** `robustness` is healthy or degraded while the volume is attached, and otherwise faulted or unknown. */
  status: struct({ state: text, robustness: text, conditions }),
});

export const LonghornReplicas = defineKind(LONGHORN, "Replica", {
  /** `healthyAt` is empty until the replica has been rebuilt. */
  spec: z.object({
    volumeName: text,
    nodeID: text,
    diskID: text,
    healthyAt: text,
    lastHealthyAt: text,
    failedAt: text,
  }),
  status: struct({ currentState: text }),
});

export const LonghornNodes = defineKind(LONGHORN, "Node", {
  /** A disk that was wiped keeps its former UUID here, and is not Ready. */
  status: struct({ diskStatus: z.record(z.string(), z.object({ diskUUID: text, conditions })).nullish() }),
});

export const PostgresClusters = defineKind("postgresql.cnpg.io/v1", "Cluster", {
  spec: struct({ instances: count }),
  status: struct({
    readyInstances: count,
    currentPrimary: optionalText,
    targetPrimary: optionalText,
    danglingPVC: listOf(text),
    unusablePVC: listOf(text),
  }),
});
