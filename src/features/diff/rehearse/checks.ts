import { groupBy } from "es-toolkit";
import { formatObject } from "../owner.ts";
import { findLastExit, findWaitCause, listWaiting } from "../../../clients/kubernetes/container-state.ts";
import type { ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import {
  findCondition,
  isOwnedBy,
  isReady,
  isTerminating,
  type Metadata,
} from "../../../clients/kubernetes/model/meta.ts";
import {
  findOwner,
  findWorkload,
  hasFinished,
  listContainerStatuses,
  type Pod,
} from "../../../clients/kubernetes/model/pod.ts";
import { assessRollout } from "../../../clients/kubernetes/model/rollout.ts";
import type { Jobs, Workload } from "../../../clients/kubernetes/model/workload.ts";
import { isSteady } from "../../rehearsal/workloads.ts";

/** The state of one object on the twin. */
export interface Check {
  /**
   * `failing` may still recover, and `failed` does not. `blocked`: the twin lacks something that the cluster has.
   * `idle`: it is not meant to run.
   */
  readonly state: "ok" | "waiting" | "failing" | "failed" | "blocked" | "idle";
  /** Only castle's own words, names and numbers. */
  readonly message: string;
  /** May contain secrets. */
  readonly log?: string | undefined;
  /** The container whose log shows the cause. */
  readonly container?: { readonly pod: Metadata; readonly name: string } | undefined;
  readonly crashes?: number;
  /** For a Service: the HTTP status by port. */
  readonly responses?: Readonly<Record<number, number>>;
}

/** By KIND NAMESPACE/NAME. */
export type Checks = ReadonlyMap<string, Check>;

export interface TwinObjects {
  readonly workloads: readonly Workload[];
  readonly jobs: readonly ObjectOf<typeof Jobs>[];
  readonly pods: readonly Pod[];
}

interface CheckContext {
  /** UIDs of the Jobs and unready pods that an earlier stage has left. Their failures are not this stage's. */
  readonly leftovers: ReadonlySet<string>;
  /** Why a node cannot pull an image. */
  readonly checkImage: (image: string) => Check;
}

export function nameObject({ kind, metadata }: { kind: string; metadata: Metadata }): string {
  return formatObject({ kind, ...metadata });
}

export function nameOwner(pod: Pod): string {
  return formatObject({ kind: "Pod", ...pod.metadata, ...findOwner(pod) });
}

export function checkWorkloads(
  { workloads, jobs, pods }: TwinObjects,
  context: CheckContext,
): Map<string, Check> {
  const checks = new Map<string, Check>();
  const running = pods.filter((one) => !isTerminating(one) && !hasFinished(one));
  const groups = groupBy(running, nameOwner);
  for (const workload of workloads) {
    const name = nameObject(workload);
    checks.set(name, checkFailingPods(groups[name] ?? [], context) ?? checkRollout(workload));
  }
  for (const job of jobs.filter(({ metadata }) => !context.leftovers.has(metadata.uid)))
    checks.set(
      nameObject(job),
      checkJob(
        job,
        pods.filter((pod) => isOwnedBy(pod, job)),
        context,
      ),
    );
  // The pods of operators, and those without an owner.
  for (const [name, own] of Object.entries(groups)) {
    if (/^(?:Job|Node) /.test(name) || own.some(findWorkload)) continue;
    checks.set(name, checkFailingPods(own, context) ?? { state: "ok", message: "its pods are ready" });
  }
  return checks;
}

function checkRollout(workload: Workload): Check {
  const { state, message, wanted } = assessRollout(workload);
  const refusal = findCondition(workload, "ReplicaFailure", "True");
  if (refusal !== undefined)
    return { state: "failing", message: "its pods are refused", log: refusal.message };
  if (state !== "complete") return { state: "waiting", message };
  return wanted === 0
    ? { state: "idle", message: "it has no pods on the twin" }
    : { state: "ok", message: "its pods are ready" };
}

function checkJob(job: TwinObjects["jobs"][number], pods: readonly Pod[], context: CheckContext): Check {
  if (findCondition(job, "Complete", "True")) return { state: "ok", message: "it completed" };
  if (findCondition(job, "Suspended", "True")) return { state: "idle", message: "it is suspended" };
  const check = checkFailingPods(pods, context) ?? { state: "waiting", message: "it has not finished" };
  const failure = findCondition(job, "Failed", "True");
  if (failure !== undefined)
    return {
      ...check,
      state: "failed",
      message: `it failed: ${check.state === "failing" ? check.message : failure.reason}`,
    };
  return check.crashes === undefined
    ? check
    : { ...check, crashes: check.crashes + pods.filter(hasFinished).length };
}

function checkFailingPods(pods: readonly Pod[], { leftovers, checkImage }: CheckContext): Check | undefined {
  const found = pods
    .filter((pod) => !isSteady(pod))
    .map(
      (pod): Check => ({
        ...checkPod(pod, checkImage),
        ...(leftovers.has(pod.metadata.uid) && { state: "waiting" }),
      }),
    );
  return found.find(({ state }) => state !== "waiting") ?? found[0];
}

/** The images that a pod's node has failed to pull. */
export function listUnpulled(pod: Pod): readonly string[] {
  return listWaiting(pod)
    .filter(({ cause, reason }) => cause === "pull" || reason === "ErrImageNeverPull")
    .flatMap(
      ({ name }) =>
        [...pod.spec.initContainers, ...pod.spec.containers].find((one) => one.name === name)?.image ?? [],
    );
}

function checkPod(pod: Pod, checkImage: CheckContext["checkImage"]): Check {
  const [image] = listUnpulled(pod);
  if (image !== undefined) return checkImage(image);
  const log = findCondition(pod, "PodScheduled", "False")?.message;
  if (log === undefined) return checkContainers(pod);
  if (/Insufficient|free ports|Too many pods|resourceclaim/i.test(log))
    return { state: "blocked", message: "it needs a device, or more than the twin's one node", log };
  return {
    state: /not found|being deleted/.test(log) ? "failing" : "waiting",
    message: "its pod cannot be scheduled",
    log,
  };
}

function checkContainers(pod: Pod): Check {
  const unready = listContainerStatuses(pod).filter(({ ready }) => !ready);
  for (const container of unready) {
    const { name, state, restartCount } = container;
    const { reason = "", message: log } = state.waiting ?? {};
    if (findWaitCause(container) === "config" || reason === "RunContainerError")
      return { state: "failing", message: `container ${name} cannot start (${reason})`, log };
    const end = findLastExit(container);
    if (end === undefined || state.running !== undefined || end.exitCode + restartCount === 0) continue;
    return {
      state: "failing",
      message: `container ${name} ${end.reason === "OOMKilled" ? "runs out of memory" : `exits with code ${end.exitCode}`}`,
      container: { pod: pod.metadata, name },
      crashes: restartCount,
    };
  }
  return {
    state: "waiting",
    message: isReady(pod) ? "its pod keeps restarting" : "its pod does not become ready",
    container: unready[0] && { pod: pod.metadata, name: unready[0].name },
  };
}
