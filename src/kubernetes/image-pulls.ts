import { z } from "zod";
import type { KubernetesApi } from "./api.ts";

/** Why a container waits while its image is pulled, but also while its volumes and network are set up. */
export const CONTAINER_CREATING = "ContainerCreating";

/** Reasons for a missing image. The kubelet retries after ten seconds, so a first failure may be temporary. */
export const PULL_ERRORS: ReadonlySet<string> = new Set(["ErrImagePull", "ImagePullBackOff"]);

const eventsShape = z.object({ items: z.array(z.object({ reason: z.string().optional() })) });

/** Whether the kubelet has started to pull an image for the pod, which it does after volumes and network are ready. */
export async function hasStartedPull(
  api: Pick<KubernetesApi, "call">,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  signal: AbortSignal,
): Promise<boolean> {
  const selector = encodeURIComponent(`involvedObject.kind=Pod,involvedObject.name=${name}`);
  const { body } = await api.call({
    path: `/api/v1/namespaces/${namespace}/events?fieldSelector=${selector}`,
    signal,
  });
  return eventsShape.safeParse(body).data?.items.some(({ reason }) => reason === "Pulling") === true;
}

const podsShape = z.object({
  items: z.array(z.object({ metadata: z.object({ namespace: z.string(), name: z.string() }) })),
});

/** Whether a pod of the cluster's DNS still waits for its image. */
export async function isPullingNameServer(
  api: Pick<KubernetesApi, "call">,
  signal: AbortSignal,
): Promise<boolean> {
  const query = new URLSearchParams({
    labelSelector: "k8s-app=kube-dns",
    fieldSelector: "status.phase=Pending",
  });
  const { body } = await api.call({
    path: `/api/v1/namespaces/kube-system/pods?${query.toString()}`,
    signal,
  });
  const pods = podsShape.safeParse(body).data?.items ?? [];
  return (await Promise.all(pods.map(({ metadata }) => hasStartedPull(api, metadata, signal)))).includes(
    true,
  );
}
