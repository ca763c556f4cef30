import type { Castle } from "./castle.ts";

/** The one namespace whose pods may read the Talos API. */
export const MONITORING_NAMESPACE = "monitoring";

/** Whether Prometheus runs: Flux installs it, so that there is none without a GitOps repository. */
export function isMonitored({ gitops, monitoring }: Pick<Castle, "gitops" | "monitoring">): boolean {
  return gitops !== undefined && monitoring?.prometheus === true;
}

/** The used share of a data disk from which health and alerts report it. */
export const DATA_DISK_LIMITS = { warning: 0.85, critical: 0.95 } as const;
