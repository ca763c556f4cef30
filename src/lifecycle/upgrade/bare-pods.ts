import type { Finding } from "../../doctor/finding.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { isMovable, podsShape } from "../../kubernetes/node-removal.ts";
import { readResource } from "../../kubernetes/read-resource.ts";

/** Pods that no controller recreates after their node is drained. */
export async function findBarePods(api: KubernetesApi, signal: AbortSignal): Promise<readonly Finding[]> {
  const path = `/api/v1/pods?fieldSelector=${encodeURIComponent("spec.nodeName!=")}`;
  const { items } = await readResource(api, { path, shape: podsShape, signal });
  const bare = items.filter((pod) => isMovable(pod) && (pod.metadata.ownerReferences ?? []).length === 0);
  return bare.map(({ metadata }) => ({
    severity: "critical",
    object: `Pod ${metadata.namespace}/${metadata.name}`,
    message: "no controller recreates it, so it is lost when its node is drained",
    fix: "make it a Deployment, or delete it",
  }));
}
