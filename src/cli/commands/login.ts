import { defineCommand } from "../define-command.ts";
import { clusterFlags } from "../flags.ts";

export const loginCommand = defineCommand({
  brief: "Get kubeconfig and talosconfig from the secret store",
  fullDescription:
    "Sets up another machine to manage the cluster. You only need castle.yaml and the credentials for its secret store. Writes kubeconfig and talosconfig (mode 0600) next to castle.yaml, and checks that the cluster accepts them.",
  flags: clusterFlags,
  loader: async () => (await import("./login.run.ts")).runLogin,
});
