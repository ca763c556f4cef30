import { type Node, Nodes } from "../../../clients/kubernetes/model/core.ts";
import type { ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import { hasLabels } from "../../../clients/kubernetes/model/meta.ts";
import { listClaimNames, type Pod, Pods, UNFINISHED } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import { matchesAffinity, PersistentVolumes } from "../../../clients/kubernetes/model/storage.ts";
import { MAINTENANCE_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

type Volume = ObjectOf<typeof PersistentVolumes>;

/** What decides where pods can run. */
export interface Placement {
  readonly pods: readonly Pod[];
  readonly nodes: readonly Node[];
  readonly volumes: readonly Volume[];
}

export async function readPlacement(api: Api, signal: AbortSignal): Promise<Placement> {
  const [pods, nodes, volumes] = await Promise.all([
    list(api, Pods, { fieldSelector: UNFINISHED, signal }),
    list(api, Nodes, { signal }),
    list(api, PersistentVolumes, { signal }),
  ]);
  return { pods, nodes, volumes };
}

export function runsOn({ spec: { nodeName } }: Pod, nodes: readonly string[]): boolean {
  return nodeName !== undefined && nodes.includes(nodeName);
}

/** Whether none of the other nodes can run the pod. */
export function isStranded(pod: Pod, nodes: readonly Node[]): boolean {
  return !nodes.some(
    (node) =>
      node.metadata.name !== pod.spec.nodeName &&
      !(MAINTENANCE_ANNOTATION in node.metadata.annotations) &&
      fits(pod, node),
  );
}

/** Built-in taints reflect a temporary node state, such as an interrupted drain. */
const PASSING_TAINT = /^node\.kubernetes\.io\//;

/** Considers only taints and nodeSelector; a rehearsal covers the other scheduling constraints. */
function fits({ spec: { nodeSelector, tolerations } }: Pod, { metadata, spec }: Node): boolean {
  const barring = spec.taints.filter(
    ({ key, effect }) => effect !== "PreferNoSchedule" && !PASSING_TAINT.test(key),
  );
  return (
    hasLabels(metadata.labels, nodeSelector) &&
    barring.every((taint) =>
      tolerations.some(
        ({ key, operator, value, effect }) =>
          ["", taint.key].includes(key) &&
          ["", taint.effect].includes(effect) &&
          (operator !== "Equal" || value === (taint.value ?? "")),
      ),
    )
  );
}

/** The pod's volumes that none of these nodes can mount. */
export function listPinnedVolumes(
  pod: Pod,
  volumes: readonly Volume[],
  nodes: readonly Node[],
): readonly Volume[] {
  const claims = listClaimNames(pod.spec);
  return volumes
    .filter(
      ({ spec: { claimRef }, status }) =>
        status.phase === "Bound" &&
        claimRef?.namespace === pod.metadata.namespace &&
        claims.includes(claimRef.name ?? ""),
    )
    .filter(({ spec }) => spec.nodeAffinity && !nodes.some((node) => matchesAffinity(spec, node)));
}
