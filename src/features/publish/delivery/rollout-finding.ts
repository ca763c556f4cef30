import { CastleError } from "../../../support/errors/castle-error.ts";
import { findLastExit, isCreating, listWaiting } from "../../../clients/kubernetes/container-state.ts";
import { hasStartedPull } from "../../../clients/kubernetes/image-pulls.ts";
import { type Event, Events } from "../../../clients/kubernetes/model/core.ts";
import { type Condition, findCondition, isOwnedBy, isReady } from "../../../clients/kubernetes/model/meta.ts";
import type { Pod } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import type { Deployment, ReplicaSet } from "../../../clients/kubernetes/model/workload.ts";
import { findFinalRefusals, SCHEDULER_RETRY_MS } from "../../../clients/kubernetes/unschedulable.ts";

/** A reason why a rollout cannot finish by itself. */
export interface RolloutFinding {
  readonly reason: string;
  readonly message: string;
  /** The affected pod; undefined if no pod was created. */
  readonly pod?: Pod | undefined;
  /** What to change, where that is known. */
  readonly fix?: string | undefined;
}

/**
 * Only checks the release's own ReplicaSet and its pods, because a Deployment also reports problems of earlier
 * releases, which this one may fix.
 */
export function diagnoseRollout(own: ReplicaSet, pods: readonly Pod[]): RolloutFinding | undefined {
  // The API server rejects the pods: Pod Security, a quota or a webhook.
  const refused = findCondition(own, "ReplicaFailure", "True");
  if (refused !== undefined) {
    return { reason: refused.reason ?? "FailedCreate", message: refused.message ?? "" };
  }
  return pods
    .filter((pod) => isOwnedBy(pod, own))
    .map(podFinding)
    .find((finding) => finding !== undefined);
}

/** Whether there may be a problem, without another request. */
export function hasProblem(workload: Deployment, pods: readonly Pod[]): boolean {
  return (
    findCondition(workload, "ReplicaFailure", "True") !== undefined ||
    pods.some((pod) => podFinding(pod) !== undefined)
  );
}

/** Whether one of the pods still waits for its image. */
export async function isPulling(api: Api, pods: readonly Pod[], signal: AbortSignal): Promise<boolean> {
  const pulls = pods.filter(isCreating).map(({ metadata }) => hasStartedPull(api, metadata, signal));
  return (await Promise.all(pulls)).includes(true);
}

/** A check may list all pods of the cluster. */
const SCHEDULING_INTERVAL_MS = 1_500;

/** Finds a pod that no node will take, long before the Deployment's progress deadline. */
export class SchedulingWatcher {
  #checkedAt = -Infinity;
  /** When each pod's refusal became final, by uid. */
  #since = new Map<string, number>();

  async diagnose(api: Api, pods: readonly Pod[], signal: AbortSignal): Promise<RolloutFinding | undefined> {
    const now = performance.now();
    if (now - this.#checkedAt < SCHEDULING_INTERVAL_MS) return undefined;
    this.#checkedAt = now;
    const refusals = await findFinalRefusals(api, pods, signal);
    const since = ({ metadata }: Pod) => this.#since.get(metadata.uid) ?? now;
    this.#since = new Map(refusals.map(({ pod }) => [pod.metadata.uid, since(pod)]));
    const lasting = refusals.find(({ pod }) => now - since(pod) >= SCHEDULER_RETRY_MS);
    return lasting === undefined ? undefined : { ...lasting, reason: "Unschedulable" };
  }
}

export function deadlineFinding({ message = "" }: Condition, pods: readonly Pod[]): RolloutFinding {
  return { reason: "ProgressDeadlineExceeded", message, pod: pods.find((one) => !isReady(one)) };
}

function podFinding(pod: Pod): RolloutFinding | undefined {
  // ErrImagePull becomes ImagePullBackOff within seconds, unless the next attempt succeeds.
  const stuck = listWaiting(pod).find(
    ({ cause, reason }) =>
      cause === "config" || cause === "crash" || (cause === "pull" && reason !== "ErrImagePull"),
  );
  if (stuck !== undefined) return { reason: stuck.reason, message: stuck.message, pod };
  for (const container of pod.status.containerStatuses) {
    const end = container.state.terminated && findLastExit(container);
    if (end === undefined || container.restartCount === 0) continue;
    const message = `exited with code ${end.exitCode} ${end.message}`.trim();
    return { reason: end.reason || "Error", message, pod };
  }
  if (pod.status.phase !== "Failed") return undefined;
  return { reason: "Failed", message: "the pod has failed", pod };
}

/** The error, with the cluster's own events. */
export async function rolloutError(
  api: Api,
  { metadata: { namespace, name } }: Deployment,
  { reason, message, pod, fix }: RolloutFinding,
  signal: AbortSignal,
): Promise<CastleError> {
  const event =
    pod === undefined || fix !== undefined
      ? undefined
      : await readLastWarning(api, pod, signal).catch(() => undefined);
  const subject =
    pod === undefined ? `Deployment ${namespace}/${name}` : `Pod ${namespace}/${pod.metadata.name}`;
  const text = [...new Set([message, event])].filter((text) => text !== undefined && text !== "").join("; ");
  return new CastleError("publish/rollout", {
    message: `${subject}: ${reason}${text === "" ? "" : `: ${text}`}`,
    hint:
      pod === undefined
        ? `kubectl -n ${namespace} describe replicasets`
        : `${fix ?? `kubectl -n ${namespace} describe pod ${pod.metadata.name}`}; to undo the release: castle rollback`,
    details: { reason, namespace, deployment: name, ...(pod && { pod: pod.metadata.name }) },
  });
}

async function readLastWarning(api: Api, pod: Pod, signal: AbortSignal): Promise<string | undefined> {
  const { namespace, uid } = pod.metadata;
  const fieldSelector = `involvedObject.uid=${uid},type=Warning`;
  const events = await list(api, Events, { namespace, fieldSelector, signal });
  const newest = events.toSorted((one, other) => (getTime(one) < getTime(other) ? 1 : -1));
  // The BackOff event only reports a delay; the event before it has the cause.
  return (newest.find(({ reason }) => reason !== "BackOff") ?? newest[0])?.message;
}

function getTime(event: Event): string {
  return event.lastTimestamp ?? event.metadata.creationTimestamp ?? "";
}
