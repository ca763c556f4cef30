import { tryPoll } from "../../support/poll.ts";
import { hasStartedPull } from "./image-pulls.ts";
import { type Api, list } from "./model/read.ts";
import { assessRollout, isDegraded } from "./model/rollout.ts";
import { WORKLOAD_KINDS } from "./model/workload.ts";
import { listUnreadyPods, type UnreadyPod } from "./unready-pods.ts";

export interface UnreadyWorkload {
  /** Deployment, StatefulSet, DaemonSet or ReplicaSet; Pod if none of these owns the pod. */
  readonly kind: string;
  readonly namespace: string;
  readonly name: string;
  /** Empty if its pods were not created. */
  readonly pods: readonly UnreadyPod[];
}

const POLL_INTERVAL_MS = 2_000;
/** Milliseconds without progress that end the wait. The kubelet repeats a failed pull after ten seconds. */
const QUIET_PERIOD_MS = { failedPulls: 15_000, other: 40_000 } as const;

interface WorkloadWait {
  readonly signal: AbortSignal;
  /** Milliseconds. */
  readonly timeout: number;
  readonly interval?: number;
  /** Undefined: all. */
  readonly namespaces?: readonly string[];
  /** NAMESPACE/NAME of pods whose volumes came late: they are waited for until their containers are created. */
  readonly mounting?: readonly string[];
}

/**
 * Waits for workloads as long as they make progress: pods become ready, images are pulled, or a kubelet catches up.
 * @returns those that are still not ready
 * @throws CastleError kubernetes/…
 */
export async function waitForWorkloads(
  api: Api,
  { signal, timeout, interval = POLL_INTERVAL_MS, namespaces, mounting = [] }: WorkloadWait,
): Promise<readonly UnreadyWorkload[]> {
  let unready: readonly UnreadyWorkload[] = [];
  // A pod that crashes again and again only repeats earlier states.
  const seen = new Set<string>();
  let progressAt = performance.now();
  await tryPoll(
    async () => {
      unready = (await listUnreadyWorkloads(api, signal)).filter(
        ({ namespace }) => namespaces?.includes(namespace) ?? true,
      );
      if (unready.length === 0) return true;
      const pods = unready.flatMap((workload) => workload.pods);
      const state = pods.map(({ name }) => name).join();
      const isDelayed = pods.some(
        ({ namespace, name, cause }) =>
          cause === "late-kubelet" ||
          ((cause === "creating" || cause === "init") && mounting.includes(`${namespace}/${name}`)),
      );
      if (!seen.has(state) || isDelayed || (await isAnyPulling(api, pods, signal)))
        progressAt = performance.now();
      seen.add(state);
      const cause = pods.every(({ missingImage }) => missingImage !== undefined) ? "failedPulls" : "other";
      return performance.now() - progressAt >= QUIET_PERIOD_MS[cause] ? true : undefined;
    },
    { interval, timeout, signal },
  );
  return unready;
}

async function isAnyPulling(api: Api, pods: readonly UnreadyPod[], signal: AbortSignal): Promise<boolean> {
  for (const pod of pods) {
    if (pod.cause === "creating" && (await hasStartedPull(api, pod, signal))) return true;
  }
  return false;
}

async function listUnreadyWorkloads(api: Api, signal: AbortSignal): Promise<readonly UnreadyWorkload[]> {
  const found = new Map<string, UnreadyWorkload>();
  const add = ({ kind, namespace, name, pods }: UnreadyWorkload) => {
    const key = `${kind} ${namespace}/${name}`;
    found.set(key, { kind, namespace, name, pods: [...(found.get(key)?.pods ?? []), ...pods] });
  };
  for (const pod of await listUnreadyPods(api, signal)) {
    add({ kind: "Pod", name: pod.name, ...pod.owner, namespace: pod.namespace, pods: [pod] });
  }
  for (const kind of WORKLOAD_KINDS) {
    for (const workload of await list(api, kind, { signal })) {
      if (isDegraded(assessRollout(workload))) add({ kind: kind.kind, ...workload.metadata, pods: [] });
    }
  }
  return [...found.values()];
}
