import { z } from "zod";
import { lenientList } from "./lenient.ts";
import type { Manifest } from "./manifest.ts";

const Port = z.object({
  name: z.string().nullish(),
  containerPort: z.number(),
  protocol: z.string().default("TCP"),
});
export type DeclaredPort = z.infer<typeof Port>;
const SecurityContext = z.object({
  runAsNonRoot: z.boolean().nullish(),
  runAsUser: z.number().nullish(),
  capabilities: z.object({ add: lenientList(z.string()) }).nullish(),
});
export const Security = SecurityContext.nullish().catch(undefined);
const Sysctl = z.object({ name: z.string(), value: z.coerce.string() });
const Container = z.object({
  name: z.string().default(""),
  image: z
    .string()
    .nullish()
    .catch("")
    .transform((image) => image ?? ""),
  args: lenientList(z.string()),
  command: lenientList(z.string()),
  ports: lenientList(Port),
  securityContext: Security,
  /** `Always` on an init container marks a sidecar. */
  restartPolicy: z.string().nullish().catch(undefined),
});
const PodSpec = z.object({
  containers: lenientList(Container),
  initContainers: lenientList(Container),
  securityContext: SecurityContext.extend({ sysctls: lenientList(Sysctl) })
    .nullish()
    .catch(undefined),
  hostNetwork: z.boolean().default(false).catch(false),
});
const Labels = z.record(z.string(), z.unknown()).transform((labels) => {
  const texts = Object.entries(labels).filter(
    (entry): entry is [string, string] => typeof entry[1] === "string",
  );
  return Object.fromEntries(texts);
});
const Template = z.object({
  metadata: z
    .object({ labels: Labels.nullish() })
    .nullish()
    .transform((metadata) => ({ labels: metadata?.labels ?? {} })),
  spec: PodSpec,
});

export type Container = z.infer<typeof Container>;

/** A pod, or a workload's pod template. */
export interface PodTemplate {
  readonly manifest: Manifest;
  readonly labels: Readonly<Record<string, string>>;
  readonly spec: z.infer<typeof PodSpec>;
}

const Workload = z.object({ spec: z.object({ template: Template }) });
const ScheduledWorkload = z.object({ spec: z.object({ jobTemplate: Workload }) });

const WORKLOADS: ReadonlySet<string> = new Set([
  "Deployment",
  "DaemonSet",
  "StatefulSet",
  "ReplicaSet",
  "ReplicationController",
  "Job",
]);

const MADE_BY_WORKLOADS: ReadonlySet<string> = new Set(["Pod", "ReplicaSet", "Job"]);

/** The pod templates of all workloads, and standalone pods. */
export function podTemplates(manifests: readonly Manifest[]): readonly PodTemplate[] {
  return manifests.flatMap((manifest): PodTemplate[] => {
    // Owned objects are reported through their workload.
    if (MADE_BY_WORKLOADS.has(manifest.kind) && isOwned(manifest)) return [];
    const template = templateOf(manifest);
    return template === undefined
      ? []
      : [{ manifest, labels: template.metadata.labels, spec: template.spec }];
  });
}

function templateOf({ kind, labels, body }: Manifest): z.infer<typeof Template> | undefined {
  if (WORKLOADS.has(kind)) return Workload.safeParse(body).data?.spec.template;
  if (kind === "CronJob") return ScheduledWorkload.safeParse(body).data?.spec.jobTemplate.spec.template;
  if (kind !== "Pod") return undefined;
  const spec = z.object({ spec: PodSpec }).safeParse(body).data?.spec;
  return spec === undefined ? undefined : { metadata: { labels }, spec };
}

/** Containers that run for the pod's lifetime, including sidecars in `initContainers`. */
export function runningContainers({ spec }: Pick<PodTemplate, "spec">): readonly Container[] {
  return [
    ...spec.containers,
    ...spec.initContainers.filter(({ restartPolicy }) => restartPolicy === "Always"),
  ];
}

/** The ports that a pod's containers declare. */
export function listDeclaredPorts(pod: Pick<PodTemplate, "spec">): readonly DeclaredPort[] {
  return runningContainers(pod).flatMap(({ ports }) => ports);
}

/** Whether a container of a pod declares that it listens on the port. */
export function declaresPort(pod: Manifest, port: number): boolean {
  const template = templateOf(pod);
  return template !== undefined && listDeclaredPorts(template).some((one) => one.containerPort === port);
}

function isOwned({ body }: Manifest): boolean {
  const owners = z.object({ metadata: z.object({ ownerReferences: z.array(z.unknown()) }) }).safeParse(body);
  return (owners.data?.metadata.ownerReferences.length ?? 0) > 0;
}

/** Whether the container's or the pod's settings require a non-root user. */
export function isNonRoot({ spec }: PodTemplate, { securityContext }: Container): boolean {
  const user = securityContext?.runAsUser ?? spec.securityContext?.runAsUser;
  if (typeof user === "number") return user !== 0;
  return (securityContext?.runAsNonRoot ?? spec.securityContext?.runAsNonRoot) === true;
}

/** Whether a container has the capability to bind ports below 1024. */
export function mayBindLowPorts({ securityContext }: Pick<Container, "securityContext">): boolean {
  return (securityContext?.capabilities?.add ?? []).some((name) =>
    /^((CAP_)?NET_BIND_SERVICE|ALL)$/.test(name),
  );
}
