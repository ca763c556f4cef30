import { CastleError } from "../../support/errors/castle-error.ts";
import { tryPoll } from "../../support/poll.ts";
import type { KubernetesApi } from "./api.ts";
import { Nodes } from "./model/core.ts";
import { objectPath } from "./model/kind.ts";
import { formatId, isTerminating } from "./model/meta.ts";
import { hasFinished, type Pod, Pods } from "./model/pod.ts";
import { list, remove } from "./model/read.ts";
import { unreachableError } from "./unreachable-error.ts";

/** How often to check which pods are still on the node. */
const POLL_INTERVAL_MS = 500;

export interface DrainOptions {
  readonly timeout: number;
  readonly signal?: AbortSignal | undefined;
  /** Undefined: the pods of all namespaces. */
  readonly namespace?: string;
  /** As namespace/name. Undefined: all pods. */
  readonly only?: readonly string[] | undefined;
  /** Called when only pods are left whose eviction is refused. @returns those to delete anyway, as namespace/name */
  readonly selectOverridden?: (refused: readonly string[]) => Promise<readonly string[]>;
  /** Called while pods are left. True ends the drain, because their node will never confirm their end. */
  readonly isLost?: () => Promise<boolean>;
}

/**
 * Evicts every pod through the eviction API, so that disruption budgets are kept; pods of a DaemonSet and of the
 * kubelet itself stay.
 * @param timeout milliseconds; pods that are still there then are returned, not waited for
 * @returns namespace/name of the pods that stayed
 */
export async function drain(
  api: KubernetesApi,
  node: string,
  { timeout, signal, namespace, only, selectOverridden, isLost }: DrainOptions,
): Promise<readonly string[]> {
  let left: readonly Pod[] = [];
  let initial: ReadonlySet<string> | undefined;
  await tryPoll(
    async () => {
      const pods = (await list(api, Pods, { fieldSelector: `spec.nodeName=${node}`, signal })).filter(
        (pod) => isMovable(pod) && (only?.includes(formatId(pod)) ?? true),
      );
      // Like kubectl, it leaves later pods alone: one that tolerates the cordon comes back after every eviction.
      initial ??= new Set(pods.map(({ metadata }) => metadata.uid));
      left = pods.filter(
        ({ metadata }) =>
          initial?.has(metadata.uid) === true &&
          (namespace === undefined || metadata.namespace === namespace),
      );
      if (left.length > 0 && (await isLost?.()) === true) left = [];
      if (left.length === 0) return true;
      const staying = left.filter((pod) => !isTerminating(pod));
      const evicted = await Promise.all(staying.map((pod) => evict(api, pod, signal)));
      if (staying.length < left.length || evicted.includes(true)) return undefined;
      const overridden = (await selectOverridden?.(left.map(formatId))) ?? [];
      // A deletion bypasses disruption budgets, but keeps the pod's grace period.
      for (const pod of left)
        if (overridden.includes(formatId(pod))) await remove(api, Pods, { ...pod.metadata, signal });
      return undefined;
    },
    { interval: POLL_INTERVAL_MS, timeout, signal },
  );
  return left.map(formatId);
}

/** @returns false: there was none */
export async function deleteNode(api: KubernetesApi, node: string, signal?: AbortSignal): Promise<boolean> {
  const { status } = await api.call({ method: "DELETE", path: objectPath(Nodes, { name: node }), signal });
  if (status === 404) return false;
  if (status === 200 || status === 202) return true;
  throw unexpectedStatusError(`delete node ${node}`, status);
}

/** Whether a drain evicts the pod. */
export function isMovable(pod: Pod): boolean {
  const { annotations, ownerReferences } = pod.metadata;
  const stays = ownerReferences.some(({ kind }) => kind === "DaemonSet" || kind === "Node");
  return !stays && !hasFinished(pod) && annotations["kubernetes.io/config.mirror"] === undefined;
}

/** @returns false: a disruption budget does not allow it now (429), or the pod has several budgets (500) */
async function evict(
  api: KubernetesApi,
  { metadata }: Pod,
  signal: AbortSignal | undefined,
): Promise<boolean> {
  const { name, namespace } = metadata;
  const body = { apiVersion: "policy/v1", kind: "Eviction", metadata: { name, namespace } };
  const path = `${objectPath(Pods, metadata)}/eviction`;
  const { status } = await api.call({ method: "POST", path, body, signal });
  if (status < 300 || status === 404 || status === 409) return true;
  if (status === 429 || status >= 500) return false;
  throw unexpectedStatusError(`evict ${namespace}/${name}`, status);
}

function unexpectedStatusError(what: string, status: number): CastleError {
  return unreachableError(`The Kubernetes API returned ${status} for the request to ${what}`);
}
