import { z } from "zod";
import { reportsReady } from "../../kubernetes/conditions.ts";
import { daemonSetShape, isNetworkAgent } from "../../kubernetes/network-agents.ts";
import type { ClusterExamination, ClusterNodeState, PodState, WorkloadState } from "../examination.ts";
import type { ClusterObjects, ObjectKind } from "../manifests/cluster-objects.ts";

const metadata = z.object({
  name: z.string(),
  namespace: z.string().default(""),
  labels: z.record(z.string(), z.string()).default({}),
});
const conditions = z
  .array(z.object({ type: z.string(), status: z.string(), message: z.string().default("") }))
  .default([]);

const Node = z.object({
  metadata,
  spec: z.object({ unschedulable: z.boolean().default(false) }),
  status: z.object({ conditions, nodeInfo: z.object({ kubeletVersion: z.string() }) }),
});
const Lease = z.object({ metadata, spec: z.object({ renewTime: z.string().optional() }) });
const Pod = z.object({
  metadata,
  spec: z.object({ nodeName: z.string().optional() }),
  status: z.object({ conditions }),
});
const DaemonSet = daemonSetShape.extend({ metadata });
/** Deployments and StatefulSets. */
const Replicated = z.object({
  metadata,
  spec: z.object({ replicas: z.number().default(1) }),
  status: z.object({ readyReplicas: z.number().default(0) }),
});

/** Without these the cluster as a whole counts as unknown. */
const NEEDED = [
  "Node",
  "Lease",
  "Pod",
  "DaemonSet",
  "Deployment",
  "StatefulSet",
] as const satisfies readonly ObjectKind[];

/** The state of nodes, pods and workloads by their objects. */
export function clusterState({
  version,
  objects,
  unread,
}: ClusterObjects): ClusterExamination | { readonly silent: string } {
  const missing = NEEDED.find((kind) => unread.has(kind));
  if (missing !== undefined) return { silent: unread.get(missing) ?? "" };
  const all = <T>(kind: ObjectKind, shape: z.ZodType<T>): readonly T[] =>
    objects.flatMap((object) => (object.kind === kind ? (shape.safeParse(object.body).data ?? []) : []));
  const renewals = new Map(
    all("Lease", Lease).map((lease) => [lease.metadata.name, lease.spec.renewTime] as const),
  );
  return {
    version,
    nodes: all("Node", Node).map((node) => nodeState(node, renewals.get(node.metadata.name))),
    pods: all("Pod", Pod).map(podState),
    workloads: [
      ...all("DaemonSet", DaemonSet).map(
        (one): WorkloadState => ({
          ...workload("DaemonSet", one.metadata, one.status.desiredNumberScheduled, one.status.numberReady),
          ...(isNetworkAgent(one.spec?.template.spec) ? { isNetworkAgent: true } : {}),
        }),
      ),
      ...(["Deployment", "StatefulSet"] as const).flatMap((kind) =>
        all(kind, Replicated).map(({ metadata, spec, status }) =>
          workload(kind, metadata, spec.replicas, status.readyReplicas),
        ),
      ),
    ],
  };
}

function nodeState(
  { metadata: { name }, spec, status }: z.infer<typeof Node>,
  renewed: string | undefined,
): ClusterNodeState {
  return {
    name,
    kubelet: status.nodeInfo.kubeletVersion,
    unschedulable: spec.unschedulable,
    ready: reportsReady(status.conditions),
    troubles: status.conditions.filter(({ type, status: state }) =>
      type === "Ready" ? state !== "True" : state === "True",
    ),
    renewed: renewed === undefined ? undefined : new Date(renewed),
  };
}

function podState({ metadata: { name, namespace, labels }, spec, status }: z.infer<typeof Pod>): PodState {
  return {
    namespace,
    name,
    labels,
    node: spec.nodeName,
    ready: reportsReady(status.conditions),
  };
}

function workload(
  kind: WorkloadState["kind"],
  { namespace, name }: z.infer<typeof metadata>,
  wanted: number,
  ready: number,
): WorkloadState {
  return { kind, namespace, name, wanted, ready };
}
