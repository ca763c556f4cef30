import { defineCommand } from "../define-command.ts";
import { clusterFlags, type FlagValues, switchFlag } from "../flags.ts";

const healthFlags = {
  ...clusterFlags,
  watch: switchFlag("Repeat every few seconds and print changes, until interrupted"),
} as const;

export type HealthFlags = FlagValues<typeof healthFlags>;

export const healthCommand = defineCommand({
  brief: "Run health checks on the nodes, etcd and Kubernetes",
  fullDescription:
    "Checks the nodes, etcd, the VIP, Kubernetes, versions and certificates in parallel. Includes all checks of talosctl health. Exit code 3 if a check fails or gets no response.",
  flags: healthFlags,
  loader: async () => (await import("./health.run.ts")).showHealth,
});
