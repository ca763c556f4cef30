import { API_SERVER, STORAGE, type Suite } from "./suite.ts";

/** Metrics, rules and alerts. */
export const monitoringSuites: readonly Suite[] = [
  {
    name: "monitoring",
    tests: ["test/contract/{grafana-dashboards,monitoring-rules}"],
    covers: ["{src/platform,parts}/monitoring/**"],
    parts: ["promtool"],
  },
  {
    name: "alerts",
    tests: ["test/contract/alerts*", "test/e2e/alerts"],
    covers: [
      "src/{platform/monitoring,operations/alerts,volumes/schedule,agent}/**",
      "src/{backup/ping,lifecycle/backup/own-prometheus,spec/alerts,cli/commands/alerts}*",
    ],
    sets: [...STORAGE, "monitoring"],
    parts: [...API_SERVER, "prometheus", "alertmanager"],
  },
];
