import { CastleError } from "../../../support/errors/castle-error.ts";
import type { ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import { formatId, isReady } from "../../../clients/kubernetes/model/meta.ts";
import {
  CephBlockPools,
  CephClusters,
  CephFilesystems,
  CephObjectStores,
  type CephPool,
} from "../../../clients/kubernetes/model/operators.ts";
import type { Pod } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { runsOn } from "./placement.ts";

/** A portable OSD has its data on a volume that follows it to another node. */
function isLocalOsd({ metadata: { labels } }: Pod): boolean {
  return labels["app"] === "rook-ceph-osd" && labels["portable"] !== "true";
}

/** Whether the pod is a daemon of Ceph that has its data on its node. */
export function storesCephData(pod: Pod): boolean {
  return isLocalOsd(pod) || pod.metadata.labels["app"] === "rook-ceph-mon";
}

export function describeCephHealth({ status: { ceph } }: ObjectOf<typeof CephClusters>): string {
  const checks = Object.values(ceph.details).map(({ message }) => message);
  return `${ceph.health || "no health status"}${checks.length === 0 ? "" : ` (${checks.join("; ")})`}`;
}

interface OsdRemoval {
  /** All pods of the cluster. */
  readonly pods: readonly Pod[];
  /** The running nodes that lose their disks. */
  readonly leaving: readonly string[];
  /** The nodes that get a new machine. */
  readonly returning: readonly string[];
  readonly signal: AbortSignal;
}

/**
 * Checks that Ceph can do without the OSDs of these nodes. One that is down already does not count.
 * @throws CastleError lifecycle/storage-at-risk
 */
export async function assertOsdsRemovable(
  api: Api,
  { pods, leaving, returning, signal }: OsdRemoval,
): Promise<void> {
  const all = pods.filter((pod) => isLocalOsd(pod) && pod.spec.nodeName !== undefined);
  if (!all.some((pod) => runsOn(pod, leaving))) return;
  for (const cluster of (await listIfServed(api, CephClusters, { signal })) ?? []) {
    const { namespace } = cluster.metadata;
    const osds = all.filter(({ metadata }) => metadata.namespace === namespace);
    const running = osds.filter(isReady);
    const nodes = leaving.filter((name) => running.some((pod) => runsOn(pod, [name])));
    const [node] = nodes;
    if (node === undefined) continue;
    const refuse = (reason: string, hint: string) =>
      new CastleError("lifecycle/storage-at-risk", {
        message: `Removing ${nodes.join(", ")} would endanger the data of CephCluster ${formatId(cluster)}: ${reason}`,
        hint,
        details: { nodes, cephCluster: formatId(cluster) },
      });
    if (cluster.status.ceph.health !== "HEALTH_OK") {
      throw refuse(
        `it reports ${describeCephHealth(cluster)}`,
        `wait until castle kubectl -- -n ${namespace} get cephcluster shows HEALTH_OK, then run the same command again`,
      );
    }
    const remaining = running.filter((pod) => !runsOn(pod, nodes) || runsOn(pod, returning));
    const lost = running.filter((pod) => runsOn(pod, [node]));
    for (const [name, pool] of await listPools(api, namespace, signal)) {
      const reason = explainShortage(pool, remaining, lost);
      if (reason !== undefined)
        throw refuse(
          `${name} ${reason}`,
          `first add OSDs on another node, and let Ceph move the data off ${node}`,
        );
    }
    if (running.every((pod) => runsOn(pod, nodes)))
      throw refuse("no other node has an OSD", "first add OSDs on another node");
    if (nodes.length > 1) {
      throw refuse(
        "each has OSDs, and Ceph must copy the data of one node before the next leaves",
        "remove one of these nodes at a time, and wait for HEALTH_OK in between",
      );
    }
  }
}

async function listPools(api: Api, namespace: string, signal: AbortSignal) {
  const [blocks = [], filesystems = [], stores = []] = await Promise.all([
    listIfServed(api, CephBlockPools, { namespace, signal }),
    listIfServed(api, CephFilesystems, { namespace, signal }),
    listIfServed(api, CephObjectStores, { namespace, signal }),
  ]);
  return [
    ...blocks.map((owner) => ({ owner, pools: [owner.spec] })),
    ...filesystems.map((owner) => ({ owner, pools: [owner.spec.metadataPool, ...owner.spec.dataPools] })),
    ...stores.map((owner) => ({ owner, pools: [owner.spec.metadataPool, owner.spec.dataPool] })),
  ].flatMap(({ owner, pools }) =>
    pools.flatMap((pool) => (pool === null ? [] : [[`${owner.kind} ${owner.metadata.name}`, pool] as const])),
  );
}

/** @returns undefined if the pool survives the loss of one node's OSDs, and can restore its copies on the remaining ones */
function explainShortage(
  { failureDomain, replicated, erasureCoded: { dataChunks, codingChunks } }: CephPool,
  remaining: readonly Pod[],
  lost: readonly Pod[],
): string | undefined {
  const domain = failureDomain || "host";
  const locate = ({ metadata, spec }: Pod) =>
    domain === "osd" ? metadata.name : (metadata.labels[`topology-location-${domain}`] ?? spec.nodeName);
  const count = (osds: readonly Pod[]) => new Set(osds.map(locate)).size;
  const needed =
    Math.ceil(replicated.size / (replicated.replicasPerFailureDomain || 1)) || dataChunks + codingChunks;
  if (needed === 0) return undefined;
  if (count(remaining) < needed)
    return `needs ${needed} failure domains of the type ${domain}, and ${count(remaining)} would remain`;
  return count(lost) > needed - (dataChunks || 1) ? "may have data that no other node has" : undefined;
}
