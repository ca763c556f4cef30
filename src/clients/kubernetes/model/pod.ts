import { z } from "zod";
import { defineKind, type ObjectOf } from "./kind.ts";
import { conditions, count, flag, listOf, optionalText, strings, struct, text, timestamp } from "./meta.ts";

const securityContext = z
  .object({ runAsUser: z.number(), runAsGroup: z.number(), fsGroup: z.number() })
  .partial()
  .optional();

const probeShape = z
  .object({ periodSeconds: z.number(), timeoutSeconds: z.number(), failureThreshold: z.number() })
  .partial()
  .optional();

const containerShape = z.object({
  securityContext,
  name: text,
  image: text,
  args: listOf(z.string()),
  ports: listOf(z.object({ name: optionalText, containerPort: count })),
  /** `Always` on an init container marks a sidecar. */
  restartPolicy: optionalText,
  resources: z.object({ limits: z.object({ memory: optionalText }).optional() }).optional(),
  livenessProbe: probeShape,
  readinessProbe: probeShape,
  volumeMounts: listOf(z.object({ name: text, readOnly: flag, mountPropagation: optionalText })),
});
export type Container = z.infer<typeof containerShape>;

export const podSpecShape = struct({
  nodeName: optionalText,
  nodeSelector: strings,
  /** An empty key or effect matches any. */
  tolerations: listOf(
    z.object({ key: text, operator: z.string().default("Equal"), value: text, effect: text }),
  ),
  hostNetwork: flag,
  priorityClassName: optionalText,
  securityContext,
  restartPolicy: z.string().default("Always"),
  terminationGracePeriodSeconds: z.number().default(30),
  serviceAccountName: optionalText,
  imagePullSecrets: listOf(z.object({ name: text })),
  initContainers: listOf(containerShape),
  containers: listOf(containerShape),
  volumes: listOf(
    z.object({
      name: text,
      persistentVolumeClaim: z.object({ claimName: text, readOnly: flag }).optional(),
      ephemeral: z.object({}).optional(),
      hostPath: z.object({ path: text }).optional(),
    }),
  ),
});
export type PodSpec = z.infer<typeof podSpecShape>;

const stateShape = struct({
  waiting: z.object({ reason: text, message: text }).optional(),
  running: z.object({ startedAt: timestamp }).optional(),
  terminated: z
    .object({ exitCode: count, reason: text, message: text, startedAt: timestamp, finishedAt: timestamp })
    .optional(),
});

const containerStatusShape = z.object({
  name: text,
  image: text,
  /** Empty until the image is pulled. */
  imageID: text,
  containerID: optionalText,
  /** It runs, and has passed its startup probe. */
  started: flag,
  ready: flag,
  restartCount: count,
  state: stateShape,
  lastState: stateShape,
});
export type ContainerStatus = z.infer<typeof containerStatusShape>;

export const Pods = defineKind("v1", "Pod", {
  spec: podSpecShape,
  status: struct({
    phase: text,
    podIP: text,
    startTime: timestamp,
    conditions,
    initContainerStatuses: listOf(containerStatusShape),
    containerStatuses: listOf(containerStatusShape),
  }),
});
export type Pod = ObjectOf<typeof Pods>;

/** The field selector for the pods that have not finished. */
export const UNFINISHED = "status.phase!=Succeeded,status.phase!=Failed";

export function hasFinished({ status: { phase } }: Pod): boolean {
  return phase === "Succeeded" || phase === "Failed";
}

/** Init containers come first. */
export function listContainerStatuses({ status }: Pod): readonly ContainerStatus[] {
  return [...status.initContainerStatuses, ...status.containerStatuses];
}

/** The names of the claims that the volumes name. Ephemeral volumes name none. */
export function listClaimNames({ volumes }: PodSpec): readonly string[] {
  return volumes.flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);
}

/** The claims that a pod uses. That of an ephemeral volume is named after the pod, and is deleted with it. */
export function listClaims({ metadata, spec }: Pod): readonly { name: string; isEphemeral: boolean }[] {
  return spec.volumes.flatMap(({ name: volume, persistentVolumeClaim, ephemeral }) => {
    const name = ephemeral === undefined ? persistentVolumeClaim?.claimName : `${metadata.name}-${volume}`;
    return name === undefined ? [] : { name, isEphemeral: ephemeral !== undefined };
  });
}

export interface PodOwner {
  readonly kind: string;
  readonly name: string;
}

/** The object that created the pod. A ReplicaSet that a Deployment made is replaced by that Deployment. */
export function findOwner({
  metadata: { ownerReferences, labels },
}: Pick<Pod, "metadata">): PodOwner | undefined {
  const owner = ownerReferences.find(({ controller }) => controller) ?? ownerReferences[0];
  if (owner === undefined) return undefined;
  const suffix = `-${labels["pod-template-hash"]}`;
  if (owner.kind === "ReplicaSet" && owner.name.endsWith(suffix))
    return { kind: "Deployment", name: owner.name.slice(0, -suffix.length) };
  return { kind: owner.kind, name: owner.name };
}

/** Also for a pod without an owner, or with one that does not replace it. */
export function nameWorkload(pod: Pick<Pod, "metadata">): string {
  const { kind, name } = findOwner(pod) ?? { kind: "Pod", name: pod.metadata.name };
  return `${kind} ${pod.metadata.namespace}/${name}`;
}

/** The workload that replaces the pod when it is deleted. */
export function findWorkload(pod: Pod): PodOwner | undefined {
  const owner = findOwner(pod);
  return /^(?:Deployment|ReplicaSet|StatefulSet|DaemonSet)$/.test(owner?.kind ?? "") ? owner : undefined;
}
