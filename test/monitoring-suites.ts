import type { Suite } from "./suite.ts";

/** Metrics, rules and alerts. */
export const monitoringSuites: readonly Suite[] = [
  {
    name: "monitoring",
    tests: ["test/contract/{grafana-dashboards,monitoring-rules}"],
    covers: ["{src/platform,parts}/monitoring/**"],
    parts: ["promtool"],
  },
];
