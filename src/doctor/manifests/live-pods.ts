import { z } from "zod";
import { conditionShape } from "../../kubernetes/conditions.ts";
import { type Warning, indexWarnings } from "./events.ts";
import { lenientList } from "./lenient.ts";
import { type Manifest, objectName } from "./manifest.ts";

const Text = z.string().default("");
const Time = z.coerce.date().nullish();
const Termination = z.object({
  exitCode: z.number(),
  reason: Text,
  message: Text,
  startedAt: Time,
  finishedAt: Time,
});
const State = z
  .object({
    waiting: z.object({ reason: Text, message: Text }).optional(),
    running: z.object({ startedAt: Time }).optional(),
    terminated: Termination.optional(),
  })
  .default({});
const Status = z.object({
  name: z.string(),
  image: Text,
  ready: z.boolean().default(false),
  restartCount: z.number().default(0),
  state: State,
  lastState: State,
});
const Container = z.object({
  name: z.string(),
  image: Text,
  restartPolicy: z.string().optional(),
  resources: z.object({ limits: z.object({ memory: z.string().optional() }).optional() }).optional(),
});
const Pod = z.object({
  metadata: z.object({ creationTimestamp: Time, deletionTimestamp: Time }),
  spec: z
    .object({
      nodeName: Text,
      restartPolicy: z.string().default("Always"),
      initContainers: lenientList(Container),
      containers: lenientList(Container),
    })
    .prefault({}),
  status: z.object({
    phase: Text,
    conditions: lenientList(conditionShape.extend({ lastTransitionTime: Time })),
    initContainerStatuses: lenientList(Status),
    containerStatuses: lenientList(Status),
  }),
});
const Owned = z.object({
  metadata: z.object({ ownerReferences: lenientList(z.object({ kind: z.string(), name: z.string() })) }),
});

export type Termination = z.infer<typeof Termination>;

/** A pod that should be running: it has not finished and is not being deleted. */
export interface LivePod {
  readonly manifest: Manifest;
  /** Its topmost owner, or the pod itself. */
  readonly workload: Manifest;
  readonly created: Date | null | undefined;
  readonly node: string;
  readonly conditions: z.infer<typeof Pod>["status"]["conditions"];
  readonly containers: readonly LiveContainer[];
  /** Newest first. */
  readonly warnings: readonly Warning[];
}

export interface LiveContainer extends z.infer<typeof Status> {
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

export function listLiveContainers(manifests: readonly Manifest[]) {
  return listLivePods(manifests).flatMap((pod) => pod.containers.map((container) => ({ pod, container })));
}

function parsePods(manifests: readonly Manifest[]): readonly LivePod[] {
  const byName = new Map(manifests.map((one) => [objectName(one), one]));
  const findWarnings = indexWarnings(manifests);
  return manifests.flatMap((manifest) => {
    const pod = manifest.kind === "Pod" ? Pod.safeParse(manifest.body).data : undefined;
    if (pod === undefined || pod.metadata.deletionTimestamp) return [];
    if (pod.status.phase === "Succeeded" || pod.status.phase === "Failed") return [];
    return {
      manifest,
      workload: findWorkload(manifest, byName),
      created: pod.metadata.creationTimestamp,
      node: pod.spec.nodeName,
      conditions: pod.status.conditions,
      containers: describeContainers(pod),
      warnings: findWarnings(manifest),
    };
  });
}

function describeContainers({ spec, status }: z.infer<typeof Pod>): readonly LiveContainer[] {
  return [...status.initContainerStatuses, ...status.containerStatuses].map((one) => {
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
  const [owner] = Owned.safeParse(object.body).data?.metadata.ownerReferences ?? [];
  if (owner === undefined || owner.kind === "Node") return object;
  const suffix = `-${object.labels["pod-template-hash"]}`;
  const named = owner.name.endsWith(suffix)
    ? { kind: "Deployment", name: owner.name.slice(0, -suffix.length) }
    : owner;
  // For an operator's resource, such as a database, only the kind and name are known.
  const unread = { ...object, ...named, body: {} };
  const workload = byName.get(objectName(unread)) ?? unread;
  return object.kind === "Pod" && workload.kind === "Job" ? findWorkload(workload, byName) : workload;
}
