import { z } from "zod";
import { ignoreSilentApi } from "../errors/failure.ts";
import { tryPoll } from "../support/poll.ts";
import type { KubernetesApi } from "./api.ts";
import { reportsReady } from "./conditions.ts";
import { readIfExists, readResource } from "./read-resource.ts";

export const COREDNS = "/apis/apps/v1/namespaces/kube-system/deployments/coredns";

const nodeShape = z.object({
  spec: z.object({ taints: z.array(z.object({ effect: z.string() })).default([]) }).default({ taints: [] }),
  status: z.object({
    conditions: z.array(z.object({ type: z.string(), status: z.string() })).default([]),
  }),
});
const nodesShape = z.object({ items: z.array(nodeShape) });
type Node = z.infer<typeof nodeShape>;
const deploymentShape = z.object({ status: z.object({ readyReplicas: z.number().default(0) }) });

const POLL_INTERVAL_MS = 250;
/** Milliseconds from Ready nodes until a network counts that is not flannel's, or names that CoreDNS does not resolve. */
const OTHER_NETWORK_MS = 15_000;

/** The nodes that Kubernetes may give pods to now; those with taints take few. */
export async function listReadyNodes(
  api: Pick<KubernetesApi, "call">,
  signal: AbortSignal,
): Promise<readonly Node[]> {
  const { items } = await readResource(api, { path: "/api/v1/nodes", shape: nodesShape, signal });
  return items.filter(({ status }) => reportsReady(status.conditions));
}

/** Whether flannel has finished on a node: its pod is ready a moment before the node can give pods an address. */
export function isConnected({ status: { conditions } }: Node): boolean {
  return conditions.some(({ type, status }) => type === "NetworkUnavailable" && status === "False");
}

/**
 * Waits until pods find an address and a name server wherever they may land. One that comes earlier fails: kubelets try
 * again after a quarter of a minute, and Flux, without names, after as long.
 * @param nodes resolves once every node is Ready; soon after that the wait ends for other networks, too
 */
export async function waitForPodNetwork(
  api: Pick<KubernetesApi, "call">,
  nodes: Promise<unknown>,
  signal: AbortSignal,
): Promise<void> {
  let end = Infinity;
  const limit = () => {
    end = performance.now() + OTHER_NETWORK_MS;
  };
  // Whoever raises the nodes reports why they are not ready.
  nodes.then(limit, limit);
  const check = async () => {
    if (performance.now() >= end) return true;
    const [ready, names] = await Promise.all([
      listReadyNodes(api, signal),
      readIfExists(api, { path: COREDNS, shape: deploymentShape, signal }),
    ]);
    const open = ready.filter(({ spec }) => spec.taints.length === 0);
    const isReady = open.length > 0 && open.every(isConnected) && (names?.status.readyReplicas ?? 0) > 0;
    return isReady ? true : undefined;
  };
  await tryPoll(() => check().catch(ignoreSilentApi), {
    interval: POLL_INTERVAL_MS,
    maxInterval: 4 * POLL_INTERVAL_MS,
    timeout: Infinity,
    signal,
  });
}
