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
/** How long after the nodes are Ready a custom CNI or DNS server is assumed to work. */
const OTHER_NETWORK_MS = 15_000;

/** The nodes that can currently run ordinary pods. */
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

interface NetworkWait {
  /** Resolves once every node is Ready; soon after that the wait ends for other networks and name servers, too. */
  readonly nodes: Promise<unknown>;
  readonly signal: AbortSignal;
}

/** Waits until pods can get an address on every eligible node. A pod that starts earlier is retried after 15 seconds. */
export function waitForPodNetwork(api: Pick<KubernetesApi, "call">, wait: NetworkWait): Promise<void> {
  return waitUntil(wait, async () => {
    const open = (await listReadyNodes(api, wait.signal)).filter(({ spec }) => spec.taints.length === 0);
    return open.length > 0 && open.every(isConnected);
  });
}

/** Waits until pods have a name server. */
export function waitForNames(api: Pick<KubernetesApi, "call">, wait: NetworkWait): Promise<void> {
  return waitUntil(wait, async () => {
    const found = await readIfExists(api, { path: COREDNS, shape: deploymentShape, signal: wait.signal });
    return (found?.status.readyReplicas ?? 0) > 0;
  });
}

async function waitUntil({ nodes, signal }: NetworkWait, isReady: () => Promise<boolean>): Promise<void> {
  let end = Infinity;
  const limit = () => {
    end = performance.now() + OTHER_NETWORK_MS;
  };
  // The caller that starts the nodes reports why they are not ready.
  nodes.then(limit, limit);
  const check = async () => (performance.now() >= end || (await isReady()) ? true : undefined);
  await tryPoll(() => check().catch(ignoreSilentApi), {
    interval: POLL_INTERVAL_MS,
    maxInterval: 4 * POLL_INTERVAL_MS,
    timeout: Infinity,
    signal,
  });
}
