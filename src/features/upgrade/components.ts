import type { Role } from "../../spec/castle.ts";

/** The static pods of a control plane, in the order in which they are upgraded. */
export const CONTROL_PLANE_COMPONENTS = [
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
] as const;

export const COMPONENTS = [...CONTROL_PLANE_COMPONENTS, "kubelet"] as const;

export type ControlPlaneComponent = (typeof CONTROL_PLANE_COMPONENTS)[number];
export type Component = (typeof COMPONENTS)[number];

/** The versions that run on one node, with the leading v. */
export interface RunningNode {
  readonly name: string;
  readonly role: Role;
  readonly talos: string;
  /** A worker has only a kubelet. */
  readonly components: Readonly<Partial<Record<Component, string>>>;
}

export interface ComponentUpgrade {
  readonly component: Component;
  readonly node: string;
}

/** Components that fail over to another control plane immediately, so both can restart together. */
const LEADER_ELECTED: readonly Component[] = ["kube-controller-manager", "kube-scheduler"];

/**
 * The components that one Kubernetes step upgrades, in order: all API servers, then controller manager and scheduler of
 * each control plane, then the kubelets. So nothing is ever newer than an API server that it may talk to. Components
 * that already run the version, or a newer minor version after an interruption, are skipped.
 * @param nodes control planes first
 */
export function orderComponents(
  nodes: readonly RunningNode[],
  isDue: (version: string) => boolean,
): readonly ComponentUpgrade[] {
  const groups: readonly (readonly Component[])[] = [["kube-apiserver"], LEADER_ELECTED, ["kubelet"]];
  return groups.flatMap((group) =>
    nodes.flatMap(({ name, components }) =>
      group.flatMap((component): ComponentUpgrade[] => {
        const version = components[component];
        return version !== undefined && isDue(version) ? [{ component, node: name }] : [];
      }),
    ),
  );
}

export interface NodeUpgrade {
  readonly node: string;
  readonly components: readonly Component[];
}

/**
 * The same order, grouped by what restarts together on a node: controller manager and scheduler, plus the API server if
 * they use only the local one.
 */
export function groupByRestart(
  upgrades: readonly ComponentUpgrade[],
  { callOwnServer }: { readonly callOwnServer: boolean },
): readonly NodeUpgrade[] {
  const together: readonly Component[] = callOwnServer ? CONTROL_PLANE_COMPONENTS : LEADER_ELECTED;
  const groups = new Map<string, NodeUpgrade>();
  for (const { component, node } of upgrades) {
    const group = together.includes(component) ? node : `${node} ${component}`;
    const components = groups.get(group)?.components ?? [];
    groups.set(group, { node, components: [...components, component] });
  }
  return [...groups.values()];
}
