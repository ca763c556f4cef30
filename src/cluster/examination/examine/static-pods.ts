import { ignoreStaticPods } from "../../../clients/talos/stage.ts";
import { CONTROL_PLANE_COMPONENTS } from "../control-plane-pods.ts";
import type { NodeExamination, PodState } from "../examination.ts";

/** Updates static pod status from the mirror pods, because Talos polls the kubelet only every 15 s. */
export function refreshStaticPods(node: NodeExamination, pods: readonly PodState[]): NodeExamination {
  if (node.unreachable !== undefined) return node;
  const ready = new Set(pods.flatMap((pod) => (pod.ready ? [`${pod.namespace}/${pod.name}`] : [])));
  const known = new Set(node.staticPods.map(({ id }) => id));
  const missed = CONTROL_PLANE_COMPONENTS.map(
    (component) => `kube-system/${component}-${node.node.name}`,
  ).filter((id) => ready.has(id) && !known.has(id));
  const staticPods = [
    ...node.staticPods.map((pod) => ({ ...pod, ready: pod.ready || ready.has(pod.id) })),
    ...missed.map((id) => ({ id, ready: true })),
  ];
  if (!staticPods.every((pod) => pod.ready)) return { ...node, staticPods };
  return { ...node, staticPods, state: ignoreStaticPods(node.state) };
}
