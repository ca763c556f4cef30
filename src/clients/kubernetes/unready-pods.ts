import { listWaiting, type WaitCause } from "./container-state.ts";
import { objectPath } from "./model/kind.ts";
import { isReady, isTerminating } from "./model/meta.ts";
import { findWorkload, type Pod, Pods, UNFINISHED, type PodOwner } from "./model/pod.ts";
import { type Api, list } from "./model/read.ts";
import { findRefusal } from "./unschedulable.ts";

export interface UnreadyPod {
  readonly namespace: string;
  readonly name: string;
  readonly labels: Record<string, string>;
  /** The workload that replaces the pod when it is deleted. */
  readonly owner: PodOwner | undefined;
  readonly reason: string;
  /** Why its first waiting container waits. */
  readonly cause: WaitCause | undefined;
  /** The image that its node failed to pull. */
  readonly missingImage: string | undefined;
  /** One of its main containers is past waiting. */
  readonly hasStarted: boolean;
}

/**
 * The pods that should run and are not ready.
 * @param namespace undefined: of all namespaces
 * @throws CastleError kubernetes/…
 */
export async function listUnreadyPods(
  api: Api,
  signal: AbortSignal,
  namespace?: string,
): Promise<readonly UnreadyPod[]> {
  const pods = await list(api, Pods, { namespace, fieldSelector: UNFINISHED, signal });
  return pods.filter((pod) => !isTerminating(pod) && !isReady(pod)).map(describePod);
}

function describePod(pod: Pod): UnreadyPod {
  const { namespace, name, labels } = pod.metadata;
  const waiting = listWaiting(pod);
  return {
    namespace,
    name,
    labels,
    owner: findWorkload(pod),
    reason: findRefusal(pod.status.conditions)?.message ?? waiting[0]?.reason ?? "its pod is not ready",
    cause: waiting[0]?.cause,
    missingImage: waiting.find(({ cause }) => cause === "pull")?.image,
    hasStarted: pod.status.containerStatuses.some(({ state }) => state.waiting === undefined),
  };
}

/**
 * Retries failed pulls by deleting their pods, because the kubelet backs off for up to five minutes. Skips pods that
 * have started a container or have no controller.
 * @returns the deleted pods
 */
export async function retryFailedPulls(
  api: Api,
  pods: readonly UnreadyPod[],
  signal: AbortSignal,
): Promise<readonly UnreadyPod[]> {
  const failed = pods.filter(
    ({ missingImage, owner, hasStarted }) => missingImage !== undefined && owner !== undefined && !hasStarted,
  );
  const responses = await Promise.all(
    failed.map((pod) => api.call({ method: "DELETE", path: objectPath(Pods, pod), signal })),
  );
  return failed.filter((_, index) => responses[index]?.status === 200);
}
