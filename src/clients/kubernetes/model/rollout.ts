import { type Condition, findCondition } from "./meta.ts";
import type { Workload } from "./workload.ts";

export interface Rollout {
  /**
   * - `failed`: a Deployment has missed its progress deadline.
   * - `unready`: fewer pods are ready than wanted.
   * - `outdated`: enough pods are ready, but pods of an earlier version still run.
   * - `progressing`: nothing is known to be wrong, but the controller has not finished.
   * - `complete`: every pod is updated and available.
   */
  readonly state: "failed" | "unready" | "outdated" | "progressing" | "complete";
  /** Why it is not complete; empty if it is. */
  readonly message: string;
  readonly wanted: number;
  readonly ready: number;
}

/**
 * The one rule for whether a workload runs what its spec asks for. It follows kstatus, with which Flux checks health,
 * and also distinguishes the reasons for what kstatus calls InProgress.
 */
export function assessRollout(workload: Workload): Rollout {
  const { wanted, ready, ...pods } = countPods(workload);
  const hasFailed = isObserved(workload) && findMissedDeadline(workload) !== undefined;
  const result = (state: Rollout["state"], message: string): Rollout => ({
    state: hasFailed ? "failed" : state,
    message,
    wanted,
    ready,
  });
  if (ready < wanted) return result("unready", `${ready} of ${wanted} pods ready`);
  if (!isObserved(workload)) return result("progressing", "its controller has not seen the change yet");
  if (workload.spec.paused && pods.updated < pods.existing)
    return result("progressing", "its rollout is paused");
  // A StatefulSet that scales down counts a stopping pod as existing, but not as updated.
  const staying = workload.kind === "StatefulSet" ? Math.min(pods.existing, wanted) : pods.existing;
  // Old pods keep a workload available while its new ones fail.
  if (hasFailed || pods.updated < staying - pods.kept)
    return result("outdated", "the pods of its new version are not ready");
  if (pods.updated < wanted - pods.kept || pods.available < wanted)
    return result("progressing", "not all of its pods are available yet");
  if (pods.existing > wanted) return result("progressing", "its surplus pods have not stopped yet");
  if (pods.kept === 0 && workload.status.currentRevision !== workload.status.updateRevision)
    return result("progressing", "its new revision is not current yet");
  return result("complete", "");
}

/** Whether the status describes the current spec. */
export function isObserved({ metadata, status }: Workload): boolean {
  return status.observedGeneration >= metadata.generation;
}

export function isRolledOut(workload: Workload): boolean {
  return assessRollout(workload).state === "complete";
}

/** Whether a workload lacks ready pods of its current version. */
export function isDegraded({ state }: Pick<Rollout, "state">): boolean {
  return state !== "complete" && state !== "progressing";
}

/** A Deployment's condition after its progress deadline; undefined before. */
export function findMissedDeadline(workload: Workload): Condition | undefined {
  const condition = findCondition(workload, "Progressing", "False");
  return condition?.reason === "ProgressDeadlineExceeded" ? condition : undefined;
}

export interface PodCounts {
  readonly wanted: number;
  readonly existing: number;
  readonly updated: number;
  readonly ready: number;
  readonly available: number;
  readonly kept: number;
}

/** `kept` is the number of pods that the update strategy leaves at their version. */
export function countPods({ kind, spec, status }: Workload): PodCounts {
  const { type, rollingUpdate } = spec.updateStrategy;
  const kept = type === "OnDelete" ? Infinity : rollingUpdate.partition;
  if (kind === "DaemonSet") {
    return {
      wanted: status.desiredNumberScheduled,
      existing: status.currentNumberScheduled,
      updated: status.updatedNumberScheduled,
      ready: status.numberReady,
      available: status.numberAvailable,
      kept,
    };
  }
  return {
    wanted: spec.replicas,
    existing: status.replicas,
    updated: status.updatedReplicas,
    ready: status.readyReplicas,
    available: status.availableReplicas,
    kept,
  };
}
