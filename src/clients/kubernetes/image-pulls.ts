import { Events, selectEvents } from "./model/core.ts";
import { Pods } from "./model/pod.ts";
import { type Api, tryList } from "./model/read.ts";

/** Whether the kubelet has started to pull an image for the pod, which it does after volumes and network are ready. */
export async function hasStartedPull(
  api: Api,
  pod: { readonly namespace: string; readonly name: string },
  signal: AbortSignal,
): Promise<boolean> {
  const events = await tryList(api, Events, { ...selectEvents("Pod", pod), signal });
  return events?.some(({ reason }) => reason === "Pulling") === true;
}

/** Whether a pod of the cluster's DNS still waits for its image. */
export async function isPullingNameServer(api: Api, signal: AbortSignal): Promise<boolean> {
  const query = {
    namespace: "kube-system",
    labelSelector: "k8s-app=kube-dns",
    fieldSelector: "status.phase=Pending",
  };
  const pods = (await tryList(api, Pods, { ...query, signal })) ?? [];
  return (await Promise.all(pods.map(({ metadata }) => hasStartedPull(api, metadata, signal)))).includes(
    true,
  );
}
