import { z } from "zod";
import type { KubernetesApi } from "./api.ts";
import { type Condition, conditionShape, reportsReady } from "./conditions.ts";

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

const statusShape = z.object({ conditions: z.array(conditionShape).default([]) }).prefault({});
const nodeShape = z.object({
  spec: z
    .object({
      unschedulable: z.boolean().default(false),
      taints: z.array(z.object({ key: z.string() })).default([]),
    })
    .prefault({}),
  status: statusShape,
});
const podShape = z.object({
  metadata: z.object({
    namespace: z.string(),
    generateName: z.string().default(""),
    creationTimestamp: z.string().default(""),
    deletionTimestamp: z.string().optional(),
    ownerReferences: z.array(z.object({ kind: z.string() })).default([]),
  }),
  status: statusShape,
});
type PlacedPod = z.infer<typeof podShape>;
const eventShape = z.object({ reason: z.string().default("") });

const PLACED_PODS = "spec.nodeName!=,status.phase!=Succeeded,status.phase!=Failed";
/** Events of Cluster Autoscaler and Karpenter for a pod that will get a new node. */
const SCALE_UP_REASONS = new Set(["TriggeredScaleUp", "Nominated"]);

/**
 * The pods that the scheduler refuses although nothing is under way that would make room for them. Sends requests only
 * if a pod is refused. Without permission to list nodes, pods and events, no refusal is final.
 */
export async function findFinalRefusals<Pod extends WaitingPod>(
  api: Pick<KubernetesApi, "call">,
  pods: readonly Pod[],
  signal: AbortSignal,
): Promise<readonly (Refusal<PodCondition> & { readonly pod: Pod })[]> {
  const refusals = pods.flatMap((pod) => {
    const refusal = findRefusal(pod.status?.conditions ?? []);
    // A provisioner may still be creating the volume.
    return refusal === undefined || VOLUME_CLAIM.test(refusal.message) ? [] : [{ ...refusal, pod }];
  });
  if (refusals.length === 0) return [];
  const list = async <T>(resource: string, shape: z.ZodType<T>, fields?: string) => {
    const query = fields === undefined ? "" : `?fieldSelector=${encodeURIComponent(fields)}`;
    const { body } = await api.call({ path: `/api/v1/${resource}${query}`, signal });
    return z.object({ items: z.array(shape) }).safeParse(body).data?.items;
  };
  const nodes = (await list("nodes", nodeShape)) ?? [];
  if (nodes.length === 0 || !nodes.every(isInService)) return [];
  const placed = await list("pods", podShape, PLACED_PODS);
  if (placed === undefined || placed.some((pod) => isMakingRoom(pod, placed))) return [];
  const final = await Promise.all(
    refusals.map(async (refusal) => {
      const { namespace, name } = refusal.pod.metadata;
      const fields = `involvedObject.kind=Pod,involvedObject.name=${name}`;
      const events = await list(`namespaces/${namespace}/events`, eventShape, fields);
      return events === undefined || events.some(({ reason }) => SCALE_UP_REASONS.has(reason))
        ? []
        : [refusal];
    }),
  );
  return final.flat();
}

/** Kubernetes and network plugins taint a node with node.… while it joins or has a problem, and remove that again. */
function isInService({ spec, status }: z.infer<typeof nodeShape>): boolean {
  return (
    reportsReady(status.conditions) &&
    !spec.unschedulable &&
    !spec.taints.some(({ key }) => key.startsWith("node."))
  );
}

/** The pod is ending, or is a Job's, or replaces an older pod of its Deployment as soon as it is ready. */
function isMakingRoom({ metadata, status }: PlacedPod, placed: readonly PlacedPod[]): boolean {
  if (metadata.deletionTimestamp !== undefined) return true;
  if (metadata.ownerReferences.some(({ kind }) => kind === "Job")) return true;
  if (reportsReady(status.conditions)) return false;
  return placed.some(
    ({ metadata: other }) =>
      other.generateName !== metadata.generateName &&
      getDeployment(other) === getDeployment(metadata) &&
      other.creationTimestamp <= metadata.creationTimestamp,
  );
}

/** The names of a Deployment's pods begin with DEPLOYMENT-HASH-. */
function getDeployment({ namespace, generateName }: PlacedPod["metadata"]): string {
  return `${namespace}/${generateName.replace(/-[^-]+-$/, "")}`;
}
