import { z } from "zod";
import type { KubernetesApi } from "./api.ts";
import { conditionShape, reportsReady } from "./conditions.ts";
import { PULL_ERRORS } from "./image-pulls.ts";
import { readResource } from "./read-resource.ts";
import { findRefusal } from "./unschedulable.ts";

const containers = z
  .array(
    z.object({
      image: z.string(),
      state: z.object({ waiting: z.object({ reason: z.string().optional() }).optional() }).optional(),
    }),
  )
  .default([]);
const podShape = z.object({
  metadata: z.object({
    namespace: z.string(),
    name: z.string(),
    labels: z.record(z.string(), z.string()).default({}),
    deletionTimestamp: z.string().optional(),
    ownerReferences: z.array(z.object({ kind: z.string(), name: z.string() })).default([]),
  }),
  status: z.object({
    conditions: z.array(conditionShape).default([]),
    initContainerStatuses: containers,
    containerStatuses: containers,
  }),
});
const podsShape = z.object({ items: z.array(podShape) });

export interface UnreadyPod {
  readonly namespace: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The workload that replaces the pod when it is deleted. */
  readonly owner: { readonly kind: string; readonly name: string } | undefined;
  readonly reason: string;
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
  api: Pick<KubernetesApi, "call">,
  signal: AbortSignal,
  namespace?: string,
): Promise<readonly UnreadyPod[]> {
  const scope = namespace === undefined ? "" : `/namespaces/${namespace}`;
  const path = `/api/v1${scope}/pods?fieldSelector=${encodeURIComponent("status.phase!=Succeeded,status.phase!=Failed")}`;
  const { items } = await readResource(api, { path, shape: podsShape, signal });
  return items
    .filter(
      ({ metadata, status }) => metadata.deletionTimestamp === undefined && !reportsReady(status.conditions),
    )
    .map(describePod);
}

function describePod({ metadata, status }: z.infer<typeof podShape>): UnreadyPod {
  const { namespace, name, labels } = metadata;
  const waiting = [...status.initContainerStatuses, ...status.containerStatuses].flatMap(
    ({ image, state }) =>
      state?.waiting?.reason === undefined ? [] : [{ image, reason: state.waiting.reason }],
  );
  return {
    namespace,
    name,
    labels,
    owner: findOwner(metadata),
    reason: findRefusal(status.conditions)?.message ?? waiting[0]?.reason ?? "its pod is not ready",
    missingImage: waiting.find(({ reason }) => PULL_ERRORS.has(reason))?.image,
    hasStarted: status.containerStatuses.some(({ state }) => state?.waiting === undefined),
  };
}

function findOwner({ ownerReferences, labels }: z.infer<typeof podShape>["metadata"]): UnreadyPod["owner"] {
  const owner = ownerReferences.find(({ kind }) => ["ReplicaSet", "StatefulSet", "DaemonSet"].includes(kind));
  const suffix = `-${labels["pod-template-hash"]}`;
  return owner?.name.endsWith(suffix) === true
    ? { kind: "Deployment", name: owner.name.slice(0, -suffix.length) }
    : owner;
}

/**
 * Retries failed pulls by deleting their pods, because the kubelet backs off for up to five minutes. Skips pods that
 * have started a container or have no controller.
 * @returns the deleted pods
 */
export async function retryFailedPulls(
  api: Pick<KubernetesApi, "call">,
  pods: readonly UnreadyPod[],
  signal: AbortSignal,
): Promise<readonly UnreadyPod[]> {
  const failed = pods.filter(
    ({ missingImage, owner, hasStarted }) => missingImage !== undefined && owner !== undefined && !hasStarted,
  );
  const responses = await Promise.all(
    failed.map(({ namespace, name }) =>
      api.call({ method: "DELETE", path: `/api/v1/namespaces/${namespace}/pods/${name}`, signal }),
    ),
  );
  return failed.filter((_, index) => responses[index]?.status === 200);
}
