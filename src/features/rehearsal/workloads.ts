import type { Finding } from "../../manifests/read/finding.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { findWaitCause, isCreating, listWaiting } from "../../clients/kubernetes/container-state.ts";
import { Namespaces } from "../../clients/kubernetes/model/core.ts";
import { listPath } from "../../clients/kubernetes/model/kind.ts";
import { findCondition, isTerminating } from "../../clients/kubernetes/model/meta.ts";
import {
  findOwner,
  findWorkload,
  hasFinished,
  listContainerStatuses,
  type Pod,
  Pods,
} from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { tryPoll } from "../../support/poll.ts";

/** The pods of one owner: a Deployment's ReplicaSet, a StatefulSet, a DaemonSet, a CloudNativePG Cluster. */
export interface Workload {
  /** Deployment shop/cart */
  readonly name: string;
  readonly namespace: string;
  /** Why it is not ready; undefined: it is. */
  readonly notReadyReason: string | undefined;
  /** It could not even start, because this machine has no image for it. */
  readonly lacksImage?: boolean;
}

/** Milliseconds without progress after which unready workloads count as stuck. */
const QUIET_MS = 60_000;
/** Milliseconds for which a container that has restarted must stay ready: a crashing container is briefly ready too. */
const PROBATION_MS = 20_000;

interface Settling {
  /** Names of the workloads that must exist. */
  readonly expected?: Iterable<string>;
  readonly signal: AbortSignal;
  /** Milliseconds. */
  readonly timeout: number;
}

/** Waits until all workloads are ready, or there is no more progress. */
export async function settleWorkloads(
  api: KubernetesApi,
  { expected = [], signal, timeout }: Settling,
): Promise<ReadonlyMap<string, Workload>> {
  const names = [...expected];
  let found: ReadonlyMap<string, Workload> = new Map();
  let [fewest, since] = [Infinity, performance.now()];
  await tryPoll(
    async () => {
      found = await readWorkloads(api, signal);
      const all = [...found.values()];
      const isWhole = all.length > 0 && names.every((name) => found.has(name));
      const waiting = all.filter(({ notReadyReason }) => notReadyReason !== undefined).length;
      if (isWhole && waiting === 0) return true;
      if (waiting < fewest) [fewest, since] = [waiting, performance.now()];
      return performance.now() - since > QUIET_MS ? true : undefined;
    },
    { interval: 2_000, timeout, signal },
  );
  return found;
}

export async function readWorkloads(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Workload>> {
  const workloads = new Map<string, Workload>();
  for (const pod of await list(api, Pods, { signal })) {
    // One-off pods, such as those of Jobs, and the pods of the control plane have no workload.
    const owner = pod.metadata.labels["cnpg.io/podRole"] === "instance" ? findOwner(pod) : findWorkload(pod);
    if (owner === undefined || isTerminating(pod)) continue;
    // Only a ReplicaSet keeps a finished pod beside its replacement. Other owners lack that pod until they delete it.
    if (hasFinished(pod) && ["Deployment", "ReplicaSet"].includes(owner.kind)) continue;
    const name = `${owner.kind} ${pod.metadata.namespace}/${owner.name}`;
    if (workloads.get(name)?.notReadyReason !== undefined) continue;
    const lacksImage = listWaiting(pod).some(({ cause }) => cause === "pull");
    workloads.set(name, {
      name,
      namespace: pod.metadata.namespace,
      notReadyReason: explainNotReady(pod),
      lacksImage,
    });
  }
  return workloads;
}

export function isSteady(pod: Pod): boolean {
  const ready = findCondition(pod, "Ready", "True");
  if (ready === undefined) return false;
  const since = Date.now() - Date.parse(ready.lastTransitionTime ?? "");
  return (
    pod.status.containerStatuses.every(({ restartCount }) => restartCount === 0) || !(since < PROBATION_MS)
  );
}

export function explainNotReady(pod: Pod): string | undefined {
  if (isSteady(pod)) return undefined;
  for (const container of listContainerStatuses(pod).filter(({ ready }) => !ready)) {
    const { image, state, lastState } = container;
    const { reason = "", message = "" } = state.waiting ?? state.terminated ?? {};
    const cause = findWaitCause(container);
    if (reason === "" || cause === "creating") continue;
    const detail = cause === "pull" ? image : lastState.terminated?.message || message;
    return detail === "" ? reason : `${reason}: ${detail.trim()}`;
  }
  if (listWaiting(pod).some(({ cause }) => cause === "init") && !isCreating(pod))
    return "its init container has not finished";
  return pod.status.phase === "Pending"
    ? "its pod is waiting for a node or a volume"
    : "its pod is not ready";
}

/** Restarts every pod, except those of the control plane and of Talos. */
export async function restartPods(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  for (const { metadata } of await list(api, Namespaces, { signal })) {
    if (metadata.name === "kube-system") continue;
    await api.call({ method: "DELETE", path: listPath(Pods, { namespace: metadata.name }), signal });
  }
}

/** The workloads that were ready before and no longer are. */
export function findBrokenWorkloads(
  before: ReadonlyMap<string, Workload>,
  after: ReadonlyMap<string, Workload>,
): readonly Finding[] {
  return [...before.values()].flatMap(({ name, notReadyReason }): readonly Finding[] => {
    if (notReadyReason !== undefined) return [];
    const now = after.get(name);
    if (now !== undefined && now.notReadyReason === undefined) return [];
    const reason = now?.notReadyReason ?? "it has no pods";
    return [{ severity: "critical", object: name, message: `it does not become ready again: ${reason}` }];
  });
}
