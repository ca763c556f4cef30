import { z } from "zod";
import { defineKind } from "./kind.ts";
import { conditions, count, listOf, optionalText, text, timestamp } from "./meta.ts";

/* The kinds of Rook, Longhorn and CloudNativePG, which keep copies of data on several nodes. */

const ROOK = "ceph.rook.io/v1";

export const CephClusters = defineKind(ROOK, "CephCluster", {
  status: z
    .object({
      ceph: z
        .object({
          /** HEALTH_OK, HEALTH_WARN or HEALTH_ERR. */
          health: text,
          /** The failing health checks, by codes such as OSD_DOWN. */
          details: z.record(z.string(), z.object({ message: text })).default({}),
          lastChecked: timestamp,
        })
        .prefault({}),
    })
    .prefault({}),
});

const poolShape = z
  .object({
    /** Empty means host. */
    failureDomain: text,
    replicated: z.object({ size: count, replicasPerFailureDomain: count }).prefault({}),
    erasureCoded: z.object({ dataChunks: count, codingChunks: count }).prefault({}),
  })
  .prefault({});
export type CephPool = z.infer<typeof poolShape>;

export const CephBlockPools = defineKind(ROOK, "CephBlockPool", { spec: poolShape });
export const CephFilesystems = defineKind(ROOK, "CephFilesystem", {
  spec: z.object({ metadataPool: poolShape.nullable(), dataPools: listOf(poolShape) }).prefault({}),
});
export const CephObjectStores = defineKind(ROOK, "CephObjectStore", {
  spec: z.object({ metadataPool: poolShape.nullable(), dataPool: poolShape.nullable() }).prefault({}),
});

const LONGHORN = "longhorn.io/v1beta2";

export const LonghornVolumes = defineKind(LONGHORN, "Volume", {
  spec: z.object({ numberOfReplicas: count }).prefault({}),
  /** `robustness` is healthy or degraded while the volume is attached, and otherwise faulted or unknown. */
  status: z.object({ state: text, robustness: text, conditions }).prefault({}),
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
  status: z.object({ currentState: text }).prefault({}),
});

export const LonghornNodes = defineKind(LONGHORN, "Node", {
  /** A disk that was wiped keeps its former UUID here, and is not Ready. */
  status: z
    .object({ diskStatus: z.record(z.string(), z.object({ diskUUID: text, conditions })).nullish() })
    .prefault({}),
});

export const PostgresClusters = defineKind("postgresql.cnpg.io/v1", "Cluster", {
  spec: z.object({ instances: count }).prefault({}),
  status: z
    .object({ readyInstances: count, currentPrimary: optionalText, targetPrimary: optionalText })
    .prefault({}),
});
