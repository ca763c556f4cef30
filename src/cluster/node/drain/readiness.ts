import { groupBy } from "es-toolkit";
import { findCondition, formatId, isReady, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import {
  CephClusters,
  LonghornVolumes,
  PostgresClusters,
} from "../../../clients/kubernetes/model/operators.ts";
import { findOwner, type Pod } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { countPods } from "../../../clients/kubernetes/model/rollout.ts";
import { WORKLOAD_KINDS } from "../../../clients/kubernetes/model/workload.ts";
import type { UpgradeCheck } from "../../../spec/castle.ts";
import { listReplicas } from "../../volumes/longhorn-replicas.ts";
import { describeCephHealth, storesCephData } from "./ceph.ts";
import { findFailingUserChecks } from "./user-checks.ts";

/** How much of a workload, a database, a storage system or a check works. */
export interface Readiness {
  /** For example StatefulSet db/postgres. */
  readonly id: string;
  readonly ready: number;
  readonly wanted: number;
  /** For messages. */
  readonly state: string;
  /** Its ready pods. */
  readonly pods?: readonly Pod[];
  /** How many of its pods or replicas fit on no node. */
  readonly unschedulable?: number;
  /** Only for Ceph: its failing health checks, and when Rook last read them. */
  readonly ceph?: { readonly checks: readonly string[]; readonly checkedAt: string | undefined };
}

interface ReadinessQuery {
  /** All unfinished pods. */
  readonly pods: readonly Pod[];
  readonly checks: readonly UpgradeCheck[];
  readonly signal: AbortSignal;
}

/** @throws CastleError kubernetes/… */
export async function readReadiness(api: Api, query: ReadinessQuery): Promise<readonly Readiness[]> {
  // Workloads first: Longhorn reports on a volume only once its pod has attached it.
  const workloads = await readWorkloads(api, query);
  const others = await Promise.all([readCeph(api, query), readLonghorn(api, query), runChecks(query)]);
  return [...workloads, ...others.flat()];
}

async function readWorkloads(api: Api, { pods, signal }: ReadinessQuery): Promise<readonly Readiness[]> {
  const [databases = [], ...lists] = await Promise.all([
    listIfServed(api, PostgresClusters, { signal }),
    ...WORKLOAD_KINDS.map((kind) => list(api, kind, { signal })),
  ]);
  const running = pods.filter((one) => !isTerminating(one));
  const byOwner = groupBy(running, (pod): string => {
    const owner = findOwner(pod);
    return `${owner?.kind} ${pod.metadata.namespace}/${owner?.name}`;
  });
  return [
    ...lists.flat().map((object) => ({ object, ...countPods(object), unit: "pods" })),
    ...databases.map((object) => ({
      object,
      wanted: object.spec.instances,
      ready: object.status.readyInstances,
      unit: "PostgreSQL instances",
    })),
  ].map(({ object, wanted, ready: reported, unit }) => {
    const id = `${object.kind} ${formatId(object)}`;
    const own = byOwner[id] ?? [];
    // The status is outdated if its controller ran on the node too.
    const ready = Math.min(reported, own.filter(isReady).length);
    const unschedulable = own.filter((pod) => findCondition(pod, "PodScheduled", "False")).length;
    const state = `${ready} of ${wanted} ${unit} ready${unschedulable === 0 ? "" : `, ${unschedulable} unschedulable`}`;
    return { id, ready, wanted, state, pods: own.filter(isReady), unschedulable };
  });
}

const CEPH_LEVELS: Readonly<Record<string, number>> = { HEALTH_WARN: 1, HEALTH_OK: 2 };

async function readCeph(api: Api, { pods, signal }: ReadinessQuery): Promise<readonly Readiness[]> {
  return ((await listIfServed(api, CephClusters, { signal })) ?? []).map((cluster) => {
    const { health, details, lastChecked } = cluster.status.ceph;
    return {
      id: `CephCluster ${formatId(cluster)}`,
      ready: CEPH_LEVELS[health] ?? 0,
      wanted: 2,
      state: describeCephHealth(cluster),
      pods: pods.filter(
        (pod) => pod.metadata.namespace === cluster.metadata.namespace && storesCephData(pod) && isReady(pod),
      ),
      ceph: { checks: health === "HEALTH_OK" ? [] : Object.keys(details), checkedAt: lastChecked },
    };
  });
}

async function readLonghorn(api: Api, { signal }: ReadinessQuery): Promise<readonly Readiness[]> {
  const volumes = (await listIfServed(api, LonghornVolumes, { signal })) ?? [];
  if (volumes.length === 0) return [];
  const replicas = await listReplicas(api, signal);
  return volumes.map((volume) => {
    const { metadata, spec, status } = volume;
    const all = spec.numberOfReplicas;
    const intact = replicas.filter(
      ({ isIntact, volumeName }) => isIntact && volumeName === metadata.name,
    ).length;
    const ready = { healthy: all, degraded: Math.min(intact, all - 1) }[status.robustness] ?? 0;
    return {
      id: `Longhorn volume ${metadata.name}`,
      ready,
      // Longhorn does not rebuild a volume that nothing uses.
      wanted: status.state === "detached" && status.robustness !== "faulted" ? 0 : all,
      state: `${status.robustness}, with ${ready} of ${all} replicas`,
      unschedulable: findCondition(volume, "Scheduled", "False") === undefined ? 0 : all - ready,
    };
  });
}

function runChecks({ checks, signal }: ReadinessQuery): Promise<readonly Readiness[]> {
  return Promise.all(
    checks.map(async (check, index) => {
      const [failure] = await findFailingUserChecks([check], signal);
      // By its number, because a baseline may be stored in the cluster, and a command may contain a secret.
      const id = `upgrade.checks[${index}]`;
      return { id, ready: failure === undefined ? 1 : 0, wanted: 1, state: failure?.message ?? "it passes" };
    }),
  );
}
