import { KubernetesApi } from "../../kubernetes/api.ts";
import { withServer } from "../../kubernetes/kubeconfig.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { API_PORT, controlPlanes } from "../../spec/control-planes.ts";
import type { CastleRun } from "../castle-run.ts";

/** The API through the control planes that stay while this node restarts; through the node if there is no other. */
export function openApiWithout(
  run: CastleRun,
  { name }: CastleNode,
  planes = controlPlanes(run.castle),
): Promise<KubernetesApi> {
  const others = planes.filter((plane) => plane.name !== name);
  return openDirectApi(run, others.length === 0 ? planes : others);
}

/**
 * The API through these control planes' own addresses, the first that accepts: never through the VIP, whose holder may
 * be another node. The caller closes it.
 */
export async function openDirectApi(
  { infrastructure, store }: Pick<CastleRun, "infrastructure" | "store">,
  nodes: readonly CastleNode[],
): Promise<KubernetesApi> {
  const endpoints = await Promise.all(nodes.map(({ address }) => infrastructure.reach(address, API_PORT)));
  const [first = "", ...rest] = endpoints.map(({ host, port }) => `https://${host}:${port}`);
  const kubeconfig = await store.get("kubeconfig");
  if (kubeconfig === undefined) throw new Error("expected a kubeconfig for a running cluster");
  return new KubernetesApi(withServer(kubeconfig, first, rest));
}
