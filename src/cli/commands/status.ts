import { defineCommand } from "../define-command.ts";
import { clusterFlags } from "../flags.ts";

export const statusCommand = defineCommand({
  brief: "Show the status of the nodes, sites and applications",
  fullDescription:
    "Shows the nodes, etcd, the VIP, versions, Flux, the ingress, sites and applications. Exit code 3 if anything differs from castle.yaml, or if data has no recent backup. Applications that are not ready are listed, but do not affect the exit code.",
  flags: clusterFlags,
  loader: async () => (await import("./status.run.ts")).showStatus,
});
