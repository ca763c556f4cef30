import { buildRouteMap } from "@stricli/core";
import { defineCommand } from "../define-command.ts";
import { clusterFlags, dryRunFlag, type FlagValues, timeoutFlag } from "../flags.ts";

const testFlags = {
  ...clusterFlags,
  ...dryRunFlag,
  timeout: { ...timeoutFlag.timeout, brief: "Timeout for each receiver's response", default: "120" },
} as const;

export type TestFlags = FlagValues<typeof testFlags>;

const testCommand = defineCommand({
  brief: "Send a test notification, and report who accepted it",
  fullDescription:
    "Sends a notification from the cluster, as a failed backup would, and waits for the response of each receiver. A receiver that would get nothing fails the test. It also checks Prometheus, waits for the next heartbeat, and tests backup.ping without reporting a backup. With backup.metrics, it tests your own Prometheus and Alertmanager.\n\nExit codes: 0 all passed, 2 nothing is configured, 3 a test failed or its result is unknown.",
  flags: testFlags,
  loader: async () => (await import("./alerts.run.ts")).runTests,
});

const rulesCommand = defineCommand({
  brief: "Print the alerting rules for scheduled backups",
  fullDescription:
    "Prints a rule file for a Prometheus that you run without the Prometheus Operator. With the operator, backup.metrics installs the rules.",
  flags: clusterFlags,
  loader: async () => (await import("./alerts.run.ts")).printRules,
});

export const alertsRoutes = buildRouteMap({
  routes: { test: testCommand, rules: rulesCommand },
  docs: { brief: "Test that alerts reach you" },
});
