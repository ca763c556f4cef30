import type { CastleNode } from "../../spec/castle.ts";

/** The components that run as static pods. */
export const CONTROL_PLANE_COMPONENTS = [
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
] as const;

/** A static pod as the object of a finding. */
export function staticPodName(
  { name }: Pick<CastleNode, "name">,
  component: (typeof CONTROL_PLANE_COMPONENTS)[number],
): string {
  return `${component} on ${name}`;
}

/** All static pods of a node, as objects of findings. */
export function staticPodNames(node: Pick<CastleNode, "name">): readonly string[] {
  return CONTROL_PLANE_COMPONENTS.map((component) => staticPodName(node, component));
}
