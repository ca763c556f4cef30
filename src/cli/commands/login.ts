import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag } from "../flags.ts";

export const loginCommand = buildCommand({
  docs: {
    brief: "Get kubeconfig and talosconfig from the secret store",
    fullDescription:
      "Sets up another machine to manage the cluster. You only need castle.yaml and the credentials for its secret store. Writes kubeconfig and talosconfig (mode 0600) next to castle.yaml, and checks that the cluster accepts them.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./login.run.ts")).runLogin,
});
