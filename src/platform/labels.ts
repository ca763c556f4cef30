/** Names the folder of the repository, and its Kustomization, that an object comes from. */
export const COMPONENT_LABEL = "app.kubernetes.io/component";

/** Its creator and the castle it belongs to: on every object of the platform. */
export function labels(component: string, name: string): Readonly<Record<string, string>> {
  return {
    [COMPONENT_LABEL]: component,
    "app.kubernetes.io/managed-by": "flux",
    "app.kubernetes.io/name": name,
    "app.kubernetes.io/part-of": "castle",
  };
}

/** What Deployments, Services and budgets find their pods by. Never changed: a selector is immutable. */
export function selector(component: string, name: string): Readonly<Record<string, string>> {
  return { [COMPONENT_LABEL]: component, "app.kubernetes.io/name": name };
}

/**
 * The one workload that the castle does not need, and that no step waits for: its image is the only one that is neither
 * castle's own nor required, and the nodes may not be able to pull it.
 */
export const OPTIONAL_WORKLOAD = "grafana";
