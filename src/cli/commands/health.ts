import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, type FlagValues, outputFlag, switchFlag } from "../flags.ts";

const healthFlags = {
  ...fileFlag,
  ...outputFlag,
  watch: switchFlag("Repeat every few seconds and print changes, until interrupted"),
} as const;

export type HealthFlags = FlagValues<typeof healthFlags>;

export const healthCommand = buildCommand({
  docs: {
    brief: "Run health checks on the nodes, etcd and Kubernetes",
    fullDescription:
      "Checks the nodes, etcd, the VIP, Kubernetes, versions and certificates in parallel. Includes all checks of talosctl health. Exit code 3 if a check fails or gets no response.",
  },
  parameters: { flags: healthFlags, aliases },
  loader: async () => (await import("./health.run.ts")).showHealth,
});
