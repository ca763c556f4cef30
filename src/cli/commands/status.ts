import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag } from "../flags.ts";

export const statusCommand = buildCommand({
  docs: {
    brief: "Show nodes, etcd, VIP, versions, Flux, ingress, sites and applications",
    fullDescription:
      "Queries hypervisor, machine API, etcd, Kubernetes and Flux at once. Exit code 3 if something differs from the spec. Applications that are not ready are listed, and do not change the exit code.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./status.run.ts")).showStatus,
});
