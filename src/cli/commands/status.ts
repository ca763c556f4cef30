import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag } from "../flags.ts";

export const statusCommand = buildCommand({
  docs: {
    brief: "Show the status of the nodes, sites and applications",
    fullDescription:
      "Shows the nodes, etcd, the VIP, versions, Flux, the ingress, sites and applications. Exit code 3 if anything differs from castle.yaml. Applications that are not ready are listed, but do not affect the exit code.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./status.run.ts")).showStatus,
});
