import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { objectPath } from "../../clients/kubernetes/model/kind.ts";
import { formatId, isReady, isTerminating } from "../../clients/kubernetes/model/meta.ts";
import { type Pod, Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { patchObject } from "../../clients/kubernetes/model/write.ts";
import { port } from "../../manifests/platform/monitoring/names.ts";
import { TESTED_ANNOTATION } from "../../formats/kubernetes-keys.ts";

/** A replica of Prometheus or Alertmanager. */
export interface Server {
  /** NAMESPACE/POD */
  readonly id: string;
  readonly address: string;
  /** A GET, or a POST with a body. @throws CastleError kubernetes/… */
  readonly call: (path: string, body?: unknown) => Promise<unknown>;
  /** Empty if it cannot be read. */
  readonly readLog: (seconds: number) => Promise<string>;
  /** Makes the kubelet update the pod's Secrets and ConfigMaps now, instead of within a minute or two. */
  readonly refresh: (now: Date) => Promise<void>;
}

/** The ready pods of castle's monitoring or of the user's own, by the label that the operator and the charts set. */
export async function listServers(
  api: KubernetesApi,
  { name, isOwn }: { readonly name: "prometheus" | "alertmanager"; readonly isOwn: boolean },
  signal: AbortSignal,
): Promise<readonly Server[]> {
  const labelSelector = `app.kubernetes.io/name=${name},app.kubernetes.io/part-of${isOwn ? "!=" : "="}castle`;
  const pods = await list(api, Pods, { labelSelector, signal });
  return pods
    .filter((pod) => isReady(pod) && !isTerminating(pod))
    .map((pod) => openServer(api, pod, name, signal));
}

function openServer(
  api: KubernetesApi,
  pod: Pod,
  name: "prometheus" | "alertmanager",
  signal: AbortSignal,
): Server {
  const { metadata, spec, status } = pod;
  const args = spec.containers.flatMap((container) => container.args).join(" ");
  const [, prefix = ""] = /--web\.route-prefix=(\S*?)\/?(?: |$)/.exec(args) ?? [];
  const own = objectPath(Pods, metadata);
  return {
    id: formatId(pod),
    address: status.podIP,
    call: async (path, body) => {
      const request = body === undefined ? {} : ({ method: "POST", body } as const);
      const response = await api.call({
        path: `${own}:${port[name]}/proxy${prefix}${path}`,
        ...request,
        signal,
      });
      if (response.status === 200) return response.body;
      throw new CastleError("kubernetes/unreachable", {
        message: `${formatId(pod)} returned status ${response.status} through the Kubernetes API`,
        hint: `allow the API server to reach its port ${port[name]}, over HTTP and without a login`,
      });
    },
    readLog: async (seconds) => {
      const path = `${own}/log?container=${name}&sinceSeconds=${seconds}&tailLines=500`;
      const response = await api.call({ path, signal }).catch(ignoreFailure);
      return typeof response?.body === "string" ? response.body : "";
    },
    refresh: (now) =>
      patchObject(
        api,
        Pods,
        { ...metadata, signal },
        { metadata: { annotations: { [TESTED_ANNOTATION]: now.toISOString() } } },
      ),
  };
}
