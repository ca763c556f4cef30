import { API_SERVER, STORAGE, type Suite } from "./suite.ts";

/** Metrics, rules and alerts. */
export const monitoringSuites: readonly Suite[] = [
  {
    name: "monitoring",
    tests: ["test/contract/{grafana-dashboards,monitoring-rules}"],
    covers: ["src/manifests/platform/monitoring/**", "parts/monitoring/**"],
    parts: ["promtool"],
  },
  {
    name: "alerts",
    tests: ["test/contract/alerts*", "test/e2e/alerts"],
    covers: [
      "src/manifests/platform/monitoring/**",
      "src/features/{alerts,backup/agent}/**",
      "src/cluster/backup/volumes/schedule/**",
      "src/cluster/backup/{files/ping*,own-prometheus*}",
      "src/spec/alerts*",
      "src/cli/commands/alerts*",
    ],
    sets: [...STORAGE, "monitoring"],
    parts: [...API_SERVER, "prometheus", "alertmanager"],
  },
];
