import { findLastExit, findWaitCause, type Termination } from "../../clients/kubernetes/container-state.ts";
import { measureAge, measureSpan } from "./age.ts";
import type { DoctorInput } from "./rule.ts";
import {
  type LiveContainer,
  type LivePod,
  listLiveContainers,
} from "../../manifests/read/objects/live-pods.ts";
import { objectName } from "../../manifests/read/objects/manifest.ts";

/** The kubelet forgets a container's crashes once it has run for this long. */
export const STABLE_MS = 10 * 60_000;
const MIN_RESTARTS = 2;

export interface Crash {
  /** The same for all replicas of a container. */
  readonly key: string;
  readonly pod: LivePod;
  readonly container: LiveContainer;
  readonly end: Termination;
}

/** The containers that keep exiting. Replicas are listed once. */
export function listCrashes(input: Pick<DoctorInput, "at" | "manifests">): readonly Crash[] {
  const crashes = listLiveContainers(input.manifests).flatMap(({ pod, container }) => {
    const end = findFailure(container);
    if (end === undefined || isOutOfMemory(end) || !isLooping(input, container, end)) return [];
    return { key: `${objectName(pod.workload)} ${container.name}`, pod, container, end };
  });
  return [...new Map(crashes.map((crash) => [crash.key, crash])).values()];
}

/** How a container last ended, unless it completed or its node restarted. */
export function findFailure(container: LiveContainer): Termination | undefined {
  const end = findLastExit(container);
  return end?.exitCode === 0 && container.mayComplete ? undefined : end;
}

/** Also recognizes runc's message for a limit at which the process cannot even start. */
export function isOutOfMemory({ reason, message }: Pick<Termination, "reason" | "message">): boolean {
  return reason === "OOMKilled" || message.includes("OOM-killed");
}

function isLooping(
  input: Pick<DoctorInput, "at">,
  container: LiveContainer,
  { reason, startedAt, finishedAt }: Termination,
): boolean {
  const { state, ready, restartCount } = container;
  if (ready || restartCount < MIN_RESTARTS) return false;
  if (state.waiting) return findWaitCause(container) === "crash";
  const lasted = reason === "StartError" ? 0 : measureSpan(startedAt, finishedAt);
  // A container that outlives its previous attempt may have recovered.
  return lasted < STABLE_MS && (!state.running || measureAge(input, state.running.startedAt) <= lasted);
}
