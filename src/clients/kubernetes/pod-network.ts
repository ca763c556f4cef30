import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import { tryPoll } from "../../support/poll.ts";
import { type Node, Nodes } from "./model/core.ts";
import { findCondition, isReady } from "./model/meta.ts";
import { type Api, find, list } from "./model/read.ts";
import { Deployments } from "./model/workload.ts";

export const COREDNS = { namespace: "kube-system", name: "coredns" };

const POLL_INTERVAL_MS = 250;
/** How long after the nodes are Ready a custom CNI or DNS server is assumed to work. */
const OTHER_NETWORK_MS = 15_000;

/** The nodes that can currently run ordinary pods. */
export async function listReadyNodes(api: Api, signal: AbortSignal): Promise<readonly Node[]> {
  return (await list(api, Nodes, { signal })).filter(isReady);
}

/** Whether flannel has finished on a node: its pod is ready a moment before the node can give pods an address. */
export function isConnected(node: Node): boolean {
  return findCondition(node, "NetworkUnavailable", "False") !== undefined;
}

interface NetworkWait {
  /** Resolves once every node is Ready; soon after that the wait ends for other networks and name servers, too. */
  readonly nodes: Promise<unknown>;
  readonly signal: AbortSignal;
}

/** Waits until pods can get an address on every eligible node. A pod that starts earlier is retried after 15 seconds. */
export function waitForPodNetwork(api: Api, wait: NetworkWait): Promise<void> {
  return waitUntil(wait, async () => {
    const open = (await listReadyNodes(api, wait.signal)).filter(({ spec }) => spec.taints.length === 0);
    return open.length > 0 && open.every(isConnected);
  });
}

/** Waits until pods have a name server. */
export function waitForNames(api: Api, wait: NetworkWait): Promise<void> {
  return waitUntil(wait, async () => {
    const found = await find(api, Deployments, { ...COREDNS, signal: wait.signal });
    return (found?.status.readyReplicas ?? 0) > 0;
  });
}

async function waitUntil({ nodes, signal }: NetworkWait, isDone: () => Promise<boolean>): Promise<void> {
  let end = Infinity;
  const limit = () => {
    end = performance.now() + OTHER_NETWORK_MS;
  };
  // The caller that starts the nodes reports why they are not ready.
  nodes.then(limit, limit);
  const check = async () => (performance.now() >= end || (await isDone()) ? true : undefined);
  await tryPoll(() => check().catch(ignoreUnreachableApi), {
    interval: POLL_INTERVAL_MS,
    maxInterval: 4 * POLL_INTERVAL_MS,
    timeout: Infinity,
    signal,
  });
}
