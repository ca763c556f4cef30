import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { drain, type DrainOptions } from "../../../clients/kubernetes/node-removal.ts";
import { TRAEFIK_NAMESPACE } from "../../../manifests/platform/traefik.ts";

/**
 * Drains a node, evicting the ingress first: a terminating Traefik no longer receives endpoint updates, and would send
 * its last requests to deleted pods. The timeout applies to each phase.
 * @returns namespace/name of the remaining pods
 */
export async function drainIngressFirst(
  api: KubernetesApi,
  node: string,
  options: Omit<DrainOptions, "namespace">,
): Promise<readonly string[]> {
  await drain(api, node, { ...options, namespace: TRAEFIK_NAMESPACE });
  return drain(api, node, options);
}
