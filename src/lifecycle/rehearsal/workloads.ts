import { z } from "zod";
import type { Finding } from "../../doctor/finding.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { readResource } from "../../kubernetes/read-resource.ts";
import { tryPoll } from "../../support/poll.ts";

const conditions = z
  .array(z.object({ type: z.string(), status: z.string(), lastTransitionTime: z.string().nullish() }))
  .default([]);
const state = z.object({ reason: z.string().optional(), message: z.string().optional() });
const podShape = z.object({
  metadata: z.object({
    name: z.string(),
    namespace: z.string(),
    deletionTimestamp: z.string().optional(),
    ownerReferences: z.array(z.object({ kind: z.string(), name: z.string() })).default([]),
  }),
  status: z.object({
    phase: z.string().optional(),
    conditions,
    containerStatuses: z
      .array(
        z.object({
          image: z.string(),
          restartCount: z.number().default(0),
          state: z.object({ waiting: state.optional(), terminated: state.optional() }).default({}),
          lastState: z.object({ terminated: state.optional() }).default({}),
        }),
      )
      .default([]),
  }),
});
type Pod = z.infer<typeof podShape>;

/** The pods of one owner: a Deployment's ReplicaSet, a StatefulSet, a DaemonSet. */
export interface Workload {
  /** Deployment shop/cart */
  readonly name: string;
  readonly namespace: string;
  /** Why it is not ready; undefined: it is. */
  readonly trouble: string | undefined;
}

const IMAGE_TROUBLE = /^(?:ErrImagePull|ImagePullBackOff)/;

/** Whether a workload could not even start, because this machine has no image for it. */
export function lacksImage({ trouble = "" }: Workload): boolean {
  return IMAGE_TROUBLE.test(trouble);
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
      const waiting = all.filter(({ trouble }) => trouble !== undefined).length;
      if (isWhole && waiting === 0) return true;
      if (waiting < fewest) [fewest, since] = [waiting, performance.now()];
      return performance.now() - since > QUIET_MS ? true : undefined;
    },
    { interval: 2_000, timeout, signal },
  );
  return found;
}

async function readWorkloads(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, Workload>> {
  const shape = z.object({ items: z.array(podShape) });
  const { items } = await readResource(api, { path: "/api/v1/pods", shape, signal });
  const workloads = new Map<string, Workload>();
  for (const pod of items) {
    const name = ownerName(pod);
    if (name === undefined || pod.metadata.deletionTimestamp !== undefined) continue;
    const trouble = workloads.get(name)?.trouble ?? describeTrouble(pod);
    workloads.set(name, { name, namespace: pod.metadata.namespace, trouble });
  }
  return workloads;
}

/** Undefined for one-off pods, such as those of Jobs, and for the pods of the control plane. */
function ownerName({ metadata: { namespace, ownerReferences } }: Pod): string | undefined {
  const [owner] = ownerReferences;
  if (owner?.kind === "ReplicaSet") return `Deployment ${namespace}/${owner.name.replace(/-[^-]+$/, "")}`;
  if (owner?.kind !== "StatefulSet" && owner?.kind !== "DaemonSet") return undefined;
  return `${owner.kind} ${namespace}/${owner.name}`;
}

function isSteady({ conditions: found, containerStatuses }: Pod["status"]): boolean {
  const ready = found.find(({ type, status }) => type === "Ready" && status === "True");
  if (ready === undefined) return false;
  const since = Date.now() - Date.parse(ready.lastTransitionTime ?? "");
  return containerStatuses.every(({ restartCount }) => restartCount === 0) || !(since < PROBATION_MS);
}

function describeTrouble({ status }: Pod): string | undefined {
  if (isSteady(status)) return undefined;
  for (const { image, state: now, lastState } of status.containerStatuses) {
    const { reason, message } = now.waiting ?? now.terminated ?? {};
    if (reason === undefined || reason === "ContainerCreating") continue;
    const cause = IMAGE_TROUBLE.test(reason) ? image : (lastState.terminated?.message ?? message ?? "");
    return cause === "" ? reason : `${reason}: ${cause.trim()}`;
  }
  return status.phase === "Pending" ? "its pod is waiting for a node or a volume" : "its pod is not ready";
}

/** Restarts every pod, except those of the control plane and of Talos. */
export async function restartPods(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  const shape = z.object({ items: z.array(z.object({ metadata: z.object({ name: z.string() }) })) });
  const { items } = await readResource(api, { path: "/api/v1/namespaces", shape, signal });
  for (const { metadata } of items) {
    if (metadata.name === "kube-system") continue;
    await api.call({ method: "DELETE", path: `/api/v1/namespaces/${metadata.name}/pods`, signal });
  }
}

/** The workloads that were ready before and no longer are. */
export function findBrokenWorkloads(
  before: ReadonlyMap<string, Workload>,
  after: ReadonlyMap<string, Workload>,
): readonly Finding[] {
  return [...before.values()].flatMap(({ name, trouble }): readonly Finding[] => {
    if (trouble !== undefined) return [];
    const now = after.get(name);
    if (now !== undefined && now.trouble === undefined) return [];
    const reason = now?.trouble ?? "it has no pods";
    return [{ severity: "critical", object: name, message: `it does not become ready again: ${reason}` }];
  });
}
