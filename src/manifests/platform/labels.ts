/** Names the folder of the repository, and its Kustomization, that an object comes from. */
export const COMPONENT_LABEL = "app.kubernetes.io/component";

/** Labels on every platform object that identify its creator and its cluster. */
export function labels(component: string, name: string): Readonly<Record<string, string>> {
  return {
    [COMPONENT_LABEL]: component,
    "app.kubernetes.io/managed-by": "flux",
    "app.kubernetes.io/name": name,
    "app.kubernetes.io/part-of": "castle",
  };
}

/** The pod selector for Deployments, Services and disruption budgets. Never change it: selectors are immutable. */
export function selector(component: string, name: string): Readonly<Record<string, string>> {
  return { [COMPONENT_LABEL]: component, "app.kubernetes.io/name": name };
}

/**
 * The one workload that the cluster does not need, and that no step waits for: its image is the only one that is
 * neither castle's own nor required, and the nodes may not be able to pull it.
 */
export const OPTIONAL_WORKLOAD = "grafana";
