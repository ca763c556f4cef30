import { Leases, type Node, Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { assessRollout, isDegraded } from "../../../clients/kubernetes/model/rollout.ts";
import {
  DaemonSets,
  Deployments,
  StatefulSets,
  type Workload,
} from "../../../clients/kubernetes/model/workload.ts";
import { isNetworkAgent } from "../../../clients/kubernetes/network-agents.ts";
import type { ClusterExamination, ClusterNodeState, PodState, WorkloadState } from "../examination.ts";
import type { ClusterObjects, ObjectKind } from "../../../manifests/read/objects/cluster-objects.ts";
import { selectObjects } from "../../../manifests/read/objects/live-objects.ts";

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
}: ClusterObjects): ClusterExamination | { readonly unreachable: string } {
  const missing = NEEDED.find((kind) => unread.has(kind));
  if (missing !== undefined) return { unreachable: unread.get(missing) ?? "" };
  const renewals = new Map(
    selectObjects(objects, Leases).map(({ metadata, spec }) => [metadata.name, spec.renewTime]),
  );
  const nodes = selectObjects(objects, Nodes);
  return {
    version,
    nodes: nodes.map((node) => nodeState(node, renewals.get(node.metadata.name))),
    pods: selectObjects(objects, Pods).map(podState),
    workloads: [DaemonSets, Deployments, StatefulSets].flatMap((kind) =>
      selectObjects<Workload>(objects, kind).map((workload) => workloadState(workload, nodes.length)),
    ),
  };
}

function nodeState(node: Node, renewed: string | undefined): ClusterNodeState {
  return {
    name: node.metadata.name,
    kubelet: node.status.nodeInfo.kubeletVersion,
    unschedulable: node.spec.unschedulable,
    ready: isReady(node),
    badConditions: node.status.conditions
      .filter(({ type, status }) => (type === "Ready" ? status !== "True" : status === "True"))
      .map(({ type, message = "" }) => ({ type, message })),
    renewed: renewed === undefined ? undefined : new Date(renewed),
  };
}

function podState(pod: Pod): PodState {
  const { namespace, name } = pod.metadata;
  return { namespace, name, node: pod.spec.nodeName, ready: isReady(pod) };
}

function workloadState(workload: Workload, nodes: number): WorkloadState {
  const { kind, metadata, spec, status } = workload;
  // A DaemonSet counts a deleted Node until the garbage collector removes its pod, about a minute later.
  const desiredNumberScheduled = Math.min(status.desiredNumberScheduled, nodes);
  const rollout = assessRollout({ ...workload, status: { ...status, desiredNumberScheduled } });
  const { wanted, ready, message } = rollout;
  return {
    kind,
    namespace: metadata.namespace,
    name: metadata.name,
    wanted,
    ready,
    ...(isDegraded(rollout) && ready >= wanted ? { unfinishedRollout: message } : {}),
    ...(kind === "DaemonSet" && isNetworkAgent(spec.template.spec) ? { isNetworkAgent: true } : {}),
  };
}
