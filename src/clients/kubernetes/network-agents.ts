import { isReady } from "./model/meta.ts";
import { Pods, type PodSpec } from "./model/pod.ts";
import { type Api, list } from "./model/read.ts";
import { DaemonSets } from "./model/workload.ts";

/** Whether a pod with this spec connects its node's pods. Every CNI has one that writes the node's CNI configuration. */
export function isNetworkAgent({ hostNetwork, volumes }: PodSpec): boolean {
  return hostNetwork && volumes.some(({ hostPath }) => hostPath?.path.startsWith("/etc/cni") === true);
}

export interface AgentCount {
  readonly ready: number;
  readonly wanted: number;
}

/** Counts the agents of the whole cluster. @throws CastleError kubernetes/… */
export async function readNetworkAgents(api: Api, signal: AbortSignal): Promise<AgentCount> {
  const daemonSets = await list(api, DaemonSets, { signal });
  const agents = daemonSets.filter(({ spec }) => isNetworkAgent(spec.template.spec));
  return {
    ready: agents.reduce((sum, { status }) => sum + status.numberReady, 0),
    wanted: agents.reduce((sum, { status }) => sum + status.desiredNumberScheduled, 0),
  };
}

/** One container ID for each ready agent of a node. @throws CastleError kubernetes/… */
export async function listReadyAgents(
  api: Api,
  node: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  return (await list(api, Pods, { fieldSelector: `spec.nodeName=${node}`, signal }))
    .filter((pod) => isNetworkAgent(pod.spec) && isReady(pod))
    .flatMap(({ status }) => status.containerStatuses[0]?.containerID ?? []);
}
