import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { withServer } from "../../clients/kubernetes/kubeconfig.ts";
import { requireSecret } from "../../clients/secrets/require-secret.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { API_PORT, controlPlanes } from "../../spec/control-planes.ts";
import type { CastleRun } from "./castle-run.ts";

type DirectRun = Pick<CastleRun, "castle" | "infrastructure" | "store">;

/**
 * A client that connects through the other control planes while this node restarts, or through the node if it is the
 * only one.
 */
export function openApiWithout(
  run: CastleRun,
  { name }: CastleNode,
  planes = controlPlanes(run.castle),
): Promise<KubernetesApi> {
  const others = planes.filter((plane) => plane.name !== name);
  return openDirectApi(run, others.length === 0 ? planes : others);
}

/**
 * A client that connects to the first reachable one of these control planes. It never uses the VIP, which another node
 * may hold. The caller closes it.
 */
export async function openDirectApi(run: DirectRun, nodes: readonly CastleNode[]): Promise<KubernetesApi> {
  const endpoints = await Promise.all(
    nodes.map(({ address }) => run.infrastructure.reach(address, API_PORT)),
  );
  const [first = "", ...rest] = endpoints.map(({ host, port }) => `https://${host}:${port}`);
  return new KubernetesApi(withServer(await requireSecret(run, "kubeconfig"), first, rest));
}

/** Opens such a client for the duration of the work. */
export async function withDirectApi<T>(
  run: DirectRun,
  nodes: readonly CastleNode[],
  work: (api: KubernetesApi) => Promise<T>,
): Promise<T> {
  const api = await openDirectApi(run, nodes);
  return work(api).finally(() => api.close());
}
