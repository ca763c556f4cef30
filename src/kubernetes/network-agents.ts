import { z } from "zod";
import type { KubernetesApi } from "./api.ts";
import { conditionShape, reportsReady } from "./conditions.ts";
import { readResource } from "./read-resource.ts";

type Api = Pick<KubernetesApi, "call">;

const agentShape = z.object({
  hostNetwork: z.literal(true),
  volumes: z.array(z.object({ hostPath: z.object({ path: z.string() }).optional() })),
});

/** Whether a pod with this spec connects its node's pods. Every CNI has one that writes the node's CNI configuration. */
export function isNetworkAgent(podSpec: unknown): boolean {
  const volumes = agentShape.safeParse(podSpec).data?.volumes ?? [];
  return volumes.some(({ hostPath }) => hostPath?.path.startsWith("/etc/cni") === true);
}

export const daemonSetShape = z.object({
  spec: z.object({ template: z.object({ spec: z.unknown() }) }).optional(),
  status: z.object({ desiredNumberScheduled: z.number().default(0), numberReady: z.number().default(0) }),
});

export interface AgentCount {
  readonly ready: number;
  readonly wanted: number;
}

/** Counts the agents of the whole cluster. @throws CastleError kubernetes/… */
export async function readNetworkAgents(api: Api, signal: AbortSignal): Promise<AgentCount> {
  const shape = z.object({ items: z.array(daemonSetShape) });
  const { items } = await readResource(api, { path: "/apis/apps/v1/daemonsets", shape, signal });
  const agents = items.filter(({ spec }) => isNetworkAgent(spec?.template.spec));
  return {
    ready: agents.reduce((sum, { status }) => sum + status.numberReady, 0),
    wanted: agents.reduce((sum, { status }) => sum + status.desiredNumberScheduled, 0),
  };
}

const podShape = z.object({
  spec: z.unknown(),
  status: z.object({
    conditions: z.array(conditionShape).default([]),
    containerStatuses: z.array(z.object({ containerID: z.string().optional() })).default([]),
  }),
});

/** One container ID for each ready agent of a node. @throws CastleError kubernetes/… */
export async function listReadyAgents(
  api: Api,
  node: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const path = `/api/v1/pods?fieldSelector=spec.nodeName%3D${node}`;
  const { items } = await readResource(api, { path, shape: z.object({ items: z.array(podShape) }), signal });
  return items
    .filter(({ spec, status }) => isNetworkAgent(spec) && reportsReady(status.conditions))
    .flatMap(({ status }) => status.containerStatuses[0]?.containerID ?? []);
}
