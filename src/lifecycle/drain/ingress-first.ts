import type { KubernetesApi } from "../../kubernetes/api.ts";
import { drain, type DrainOptions } from "../../kubernetes/node-removal.ts";
import { TRAEFIK_NAMESPACE } from "../../platform/traefik.ts";

/**
 * Drains a node, its ingress before the other pods: a Traefik that is ending no longer learns which pods have gone, and
 * would send its last visitors to them. The timeout holds for each of the two.
 * @returns namespace/name of the pods that stayed
 */
export async function drainIngressFirst(
  api: KubernetesApi,
  node: string,
  options: Omit<DrainOptions, "namespace">,
): Promise<readonly string[]> {
  await drain(api, node, { ...options, namespace: TRAEFIK_NAMESPACE });
  return drain(api, node, options);
}
