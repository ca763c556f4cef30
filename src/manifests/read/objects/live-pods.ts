import {
  isReady,
  isTerminating,
  objectShape,
  type Condition,
} from "../../../clients/kubernetes/model/meta.ts";
import {
  findOwner,
  hasFinished,
  listClaims,
  listContainerStatuses,
  type Pod,
  Pods,
  type ContainerStatus,
} from "../../../clients/kubernetes/model/pod.ts";
import { indexWarnings } from "./events.ts";
import { selectObjects } from "./live-objects.ts";
import { type Manifest, objectName } from "./manifest.ts";
import type { Event } from "../../../clients/kubernetes/model/core.ts";

/** A pod that should be running: it has not finished and is not being deleted. */
export interface LivePod {
  readonly manifest: Manifest;
  /** Its topmost owner, or the pod itself. */
  readonly workload: Manifest;
  readonly created: string | undefined;
  readonly node: string;
  readonly conditions: readonly Condition[];
  readonly isReady: boolean;
  /** PersistentVolumeClaim NAMESPACE/NAME for each. */
  readonly claims: readonly string[];
  readonly containers: readonly LiveContainer[];
  /** Newest first. */
  readonly warnings: readonly Event[];
}

export interface LiveContainer extends ContainerStatus {
  /** "container NAME" or "init container NAME" */
  readonly title: string;
  readonly memoryLimit: string | undefined;
  /** It is not restarted after exit code 0. */
  readonly mayComplete: boolean;
}

/** Several rules read the same pods. */
const parsed = new WeakMap<readonly Manifest[], readonly LivePod[]>();

export function listLivePods(manifests: readonly Manifest[]): readonly LivePod[] {
  const pods = parsed.get(manifests) ?? parsePods(manifests);
  parsed.set(manifests, pods);
  return pods;
}

export interface PodContainer {
  readonly pod: LivePod;
  readonly container: LiveContainer;
}

export function listLiveContainers(manifests: readonly Manifest[]): readonly PodContainer[] {
  return listLivePods(manifests).flatMap((pod) => pod.containers.map((container) => ({ pod, container })));
}

function parsePods(manifests: readonly Manifest[]): readonly LivePod[] {
  const byName = new Map(manifests.map((one) => [objectName(one), one]));
  const findWarnings = indexWarnings(manifests);
  return selectObjects(manifests, Pods).flatMap((pod) => {
    if (isTerminating(pod) || hasFinished(pod)) return [];
    const { manifest } = pod;
    return {
      manifest,
      workload: findWorkload(manifest, byName),
      created: pod.metadata.creationTimestamp,
      node: pod.spec.nodeName ?? "",
      conditions: pod.status.conditions,
      isReady: isReady(pod),
      claims: listClaims(pod).map(({ name }) =>
        objectName({ ...manifest, kind: "PersistentVolumeClaim", name }),
      ),
      containers: describeContainers(pod),
      warnings: findWarnings(manifest),
    };
  });
}

function describeContainers(pod: Pod): readonly LiveContainer[] {
  const { spec, status } = pod;
  return listContainerStatuses(pod).map((one) => {
    const isInit = status.initContainerStatuses.includes(one);
    const container = (isInit ? spec.initContainers : spec.containers).find(({ name }) => name === one.name);
    return {
      ...one,
      image: container?.image ?? one.image,
      title: `${isInit ? "init " : ""}container ${one.name}`,
      memoryLimit: container?.resources?.limits?.memory,
      mayComplete: (container?.restartPolicy ?? (isInit ? "OnFailure" : spec.restartPolicy)) !== "Always",
    };
  });
}

function findWorkload(object: Manifest, byName: ReadonlyMap<string, Manifest>): Manifest {
  const owner = findOwner(objectShape.safeParse(object.body).data ?? objectShape.parse({}));
  if (owner === undefined || owner.kind === "Node") return object;
  // For an operator's resource, such as a database, only the kind and name are known.
  const unread = { ...object, ...owner, body: {} };
  const workload = byName.get(objectName(unread)) ?? unread;
  return object.kind === "Pod" && workload.kind === "Job" ? findWorkload(workload, byName) : workload;
}
