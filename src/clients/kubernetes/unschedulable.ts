import { Events, type Node, Nodes, selectEvents } from "./model/core.ts";
import { type Condition, isReady, isTerminating } from "./model/meta.ts";
import { type Pod, Pods, UNFINISHED } from "./model/pod.ts";
import { type Api, tryList } from "./model/read.ts";

type PodCondition = Pick<Condition, "type" | "reason" | "message">;

/** Why a pod cannot be scheduled. */
export interface Refusal<C> {
  /** The scheduler's message without its preemption part. */
  readonly message: string;
  /** The suggested fix; undefined if the message is not recognized. */
  readonly fix: string | undefined;
  readonly condition: C;
}

const VOLUME_CLAIM = /PersistentVolumeClaim/i;

/** Fixes by scheduler message. The first match wins. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [
    VOLUME_CLAIM,
    "the claim needs a volume: a matching PersistentVolume, or a StorageClass with a provisioner",
  ],
  [/Insufficient |Too many pods/, "lower the resource requests, or add a worker: castle scale --workers N"],
  [
    /topology spread|anti-affinity/,
    "run fewer replicas, loosen their spread, or add a worker: castle scale --workers N",
  ],
  [/affinity|selector/, "change nodeSelector and affinity to match the labels of a node"],
  [/taint/, "give the pod a toleration for the nodes' taint"],
];

/** @returns undefined if the pod is scheduled, or the scheduler has not tried yet */
export function findRefusal<C extends PodCondition>(conditions: readonly C[]): Refusal<C> | undefined {
  const condition = conditions.find(
    ({ type, reason }) => type === "PodScheduled" && reason === "Unschedulable",
  );
  if (condition === undefined) return undefined;
  const { message = "" } = condition;
  const [, fix] = FIXES.find(([words]) => words.test(message)) ?? [];
  return { message: message.replace(/\.? preemption: .*$/s, ""), fix, condition };
}

/** How long a final refusal must last. After a change in the cluster, the scheduler tries a pod again within 10 s. */
export const SCHEDULER_RETRY_MS = 15_000;

interface WaitingPod {
  readonly metadata: { readonly namespace: string; readonly name: string };
  readonly status?: { readonly conditions?: readonly PodCondition[] | undefined } | undefined;
}

const PLACED_PODS = `spec.nodeName!=,${UNFINISHED}`;
/** Events of Cluster Autoscaler and Karpenter for a pod that will get a new node. */
const SCALE_UP_REASONS = new Set(["TriggeredScaleUp", "Nominated"]);

/**
 * The pods that the scheduler refuses although nothing is under way that would make room for them. Sends requests only
 * if a pod is refused. Without permission to list nodes, pods and events, no refusal is final.
 */
export async function findFinalRefusals<Waiting extends WaitingPod>(
  api: Api,
  pods: readonly Waiting[],
  signal: AbortSignal,
): Promise<readonly (Refusal<PodCondition> & { readonly pod: Waiting })[]> {
  const refusals = pods.flatMap((pod) => {
    const refusal = findRefusal(pod.status?.conditions ?? []);
    // A provisioner may still be creating the volume.
    return refusal === undefined || VOLUME_CLAIM.test(refusal.message) ? [] : [{ ...refusal, pod }];
  });
  if (refusals.length === 0) return [];
  const nodes = (await tryList(api, Nodes, { signal })) ?? [];
  if (nodes.length === 0 || !nodes.every(isInService)) return [];
  const placed = await tryList(api, Pods, { fieldSelector: PLACED_PODS, signal });
  if (placed === undefined || placed.some((pod) => isMakingRoom(pod, placed))) return [];
  const final = await Promise.all(
    refusals.map(async (refusal) => {
      const events = await tryList(api, Events, { ...selectEvents("Pod", refusal.pod.metadata), signal });
      return events === undefined || events.some(({ reason }) => SCALE_UP_REASONS.has(reason))
        ? []
        : [refusal];
    }),
  );
  return final.flat();
}

/** Kubernetes and network plugins taint a node with node.… while it joins or has a problem, and remove that again. */
function isInService(node: Node): boolean {
  const { unschedulable, taints } = node.spec;
  return isReady(node) && !unschedulable && !taints.some(({ key }) => key.startsWith("node."));
}

/** The pod is ending, or is a Job's, or replaces an older pod of its Deployment as soon as it is ready. */
function isMakingRoom(pod: Pod, placed: readonly Pod[]): boolean {
  const { metadata } = pod;
  if (isTerminating(pod) || metadata.ownerReferences.some(({ kind }) => kind === "Job")) return true;
  if (isReady(pod)) return false;
  return placed.some(
    ({ metadata: other }) =>
      other.generateName !== metadata.generateName &&
      getDeployment(other) === getDeployment(metadata) &&
      (other.creationTimestamp ?? "") <= (metadata.creationTimestamp ?? ""),
  );
}

/** The names of a Deployment's pods begin with DEPLOYMENT-HASH-. */
function getDeployment({ namespace, generateName }: Pod["metadata"]): string {
  return `${namespace}/${generateName.replace(/-[^-]+-$/, "")}`;
}
