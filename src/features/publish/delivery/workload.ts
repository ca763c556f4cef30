import { isSameImage, splitReference } from "../../../clients/registry/image-name.ts";
import { isOwnedBy, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { type Container, type Pod, Pods, type PodSpec } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import {
  type Deployment,
  Deployments,
  type ReplicaSet,
  ReplicaSets,
} from "../../../clients/kubernetes/model/workload.ts";

/** All Deployments with the image, in any release. */
export async function findWorkloads(
  api: Api,
  image: string,
  signal: AbortSignal,
): Promise<readonly Deployment[]> {
  const all = await list(api, Deployments, { signal });
  return all.filter(({ spec }) => findContainer(spec.template.spec, image) !== undefined);
}

/** Its pods without those being deleted, by name. */
export async function listPods(api: Api, workload: Deployment, signal: AbortSignal): Promise<readonly Pod[]> {
  return (await list(api, Pods, { ...selectOwn(workload), signal }))
    .filter((pod) => !isTerminating(pod))
    .toSorted((one, other) => (one.metadata.name < other.metadata.name ? -1 : 1));
}

/** The current ReplicaSet; a rollback makes an earlier one current again. */
export async function findNewestReplicaSet(
  api: Api,
  workload: Deployment,
  signal: AbortSignal,
): Promise<ReplicaSet | undefined> {
  return (await list(api, ReplicaSets, { ...selectOwn(workload), signal }))
    .filter((one) => isOwnedBy(one, workload))
    .toSorted((one, other) => getRevision(other) - getRevision(one))[0];
}

function getRevision({ metadata }: ReplicaSet): number {
  return Number(metadata.annotations["deployment.kubernetes.io/revision"] ?? 0);
}

function selectOwn({ metadata: { namespace }, spec }: Deployment) {
  const labels = Object.entries(spec.selector.matchLabels).map(([key, value]) => `${key}=${value}`);
  return { namespace, labelSelector: labels.join(",") };
}

/** The container that serves the site. */
export function findContainer({ containers }: PodSpec, image: string): Container | undefined {
  return containers.find((one) => isSameImage(splitReference(one.image).name, image));
}

/** The port of a container at which castle verifies the pages. */
export function selectWebPort(
  ports: readonly { readonly name?: string | null | undefined; readonly containerPort: number }[],
): number | undefined {
  return (ports.find(({ name }) => name === "http") ?? ports[0])?.containerPort;
}
