import { type ContainerStatus, listContainerStatuses, type Pod } from "./model/pod.ts";

/**
 * Why a container waits.
 * - `creating`: the kubelet sets up its volumes and network, or pulls its image.
 * - `init`: an init container before it has not finished.
 * - `late-kubelet`: the kubelet has not caught up with the API server, as after a restore or a power cut.
 * - `pull`: its image is missing. The kubelet retries after ten seconds, so a first failure may be temporary.
 * - `config`: it cannot be created until its pod, or a Secret or ConfigMap, is corrected.
 * - `crash`: its program exited, or could not be started.
 */
export type WaitCause = "creating" | "init" | "late-kubelet" | "pull" | "config" | "crash" | "other";

const CAUSES = new Map<string, WaitCause>([
  ["ContainerCreating", "creating"],
  // Replaces ContainerCreating in all containers of a pod that has init containers.
  ["PodInitializing", "creating"],
  ["ErrImagePull", "pull"],
  ["ImagePullBackOff", "pull"],
  ["ImageInspectError", "pull"],
  ["CreateContainerConfigError", "config"],
  ["CreateContainerError", "config"],
  ["ErrImageNeverPull", "config"],
  ["InvalidImageName", "config"],
  ["CrashLoopBackOff", "crash"],
  ["RunContainerError", "crash"],
]);

/** Only the message distinguishes a late kubelet: its reason is CreateContainerConfigError. */
const LATE_KUBELET = /services have not yet been read|failed to sync \w+ cache/;

/** @returns undefined if the container does not wait; never `init`, which depends on the pod's other containers */
export function findWaitCause({ state: { waiting } }: ContainerStatus): WaitCause | undefined {
  if (!waiting?.reason) return undefined;
  return LATE_KUBELET.test(waiting.message) ? "late-kubelet" : (CAUSES.get(waiting.reason) ?? "other");
}

export interface WaitingContainer extends Pick<ContainerStatus, "name" | "image"> {
  readonly cause: WaitCause;
  /** The kubelet's reason, such as ImagePullBackOff. */
  readonly reason: string;
  readonly message: string;
}

/** The containers of a pod that wait. Init containers come first. */
export function listWaiting(pod: Pod): readonly WaitingContainer[] {
  const unfinished = findUnfinishedInit(pod);
  return listContainerStatuses(pod).flatMap((container) => {
    const { name, image, state } = container;
    const cause = findWaitCause(container);
    if (cause === undefined || state.waiting === undefined) return [];
    const isQueued = cause === "creating" && unfinished !== undefined && unfinished !== container;
    return { name, image, ...state.waiting, cause: isQueued ? "init" : cause };
  });
}

/** The kubelet goes on once an init container has completed, or once a sidecar has started, even if it is not ready. */
function findUnfinishedInit({ spec, status }: Pod): ContainerStatus | undefined {
  const isSidecar = (name: string) =>
    spec.initContainers.some((one) => one.name === name && one.restartPolicy === "Always");
  return status.initContainerStatuses.find(
    ({ name, ready, started }) => !ready && !(started && isSidecar(name)),
  );
}

export function isCreating(pod: Pod): boolean {
  return listWaiting(pod).some(({ cause }) => cause === "creating");
}

export type Termination = NonNullable<ContainerStatus["state"]["terminated"]>;

/** How a container last ended. Undefined if it did not, or if it was lost when its node restarted. */
export function findLastExit({ state, lastState }: ContainerStatus): Termination | undefined {
  const end = state.terminated ?? lastState.terminated;
  return end?.reason.endsWith("Unknown") === true ? undefined : end;
}
