import type { Finding } from "../../manifests/read/finding.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { isMovable } from "../../clients/kubernetes/node-removal.ts";

/** Pods that no controller recreates after their node is drained. */
export async function findBarePods(api: KubernetesApi, signal: AbortSignal): Promise<readonly Finding[]> {
  const pods = await list(api, Pods, { fieldSelector: "spec.nodeName!=", signal });
  const bare = pods.filter((pod) => isMovable(pod) && pod.metadata.ownerReferences.length === 0);
  return bare.map(({ metadata }) => ({
    severity: "critical",
    object: `Pod ${metadata.namespace}/${metadata.name}`,
    message: "no controller recreates it, so it is lost when its node is drained",
    fix: "make it a Deployment, or delete it",
  }));
}
