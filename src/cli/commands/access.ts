import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag, switchFlag } from "../flags.ts";

const parameters = {
  flags: {
    ...fileFlag,
    ...outputFlag,
    lan: switchFlag("Use the addresses on the cluster's own network"),
  },
  aliases,
} as const;

export const kubeconfigCommand = buildCommand({
  docs: {
    brief: "Print the administrator's kubeconfig",
    fullDescription:
      "Prints the administrator's kubeconfig, with full access to the cluster: castle kubeconfig > ~/.kube/config. For a lab it contains a forwarded port on 127.0.0.1; with --lan it contains the VIP.",
  },
  parameters,
  loader: async () => (await import("./access.run.ts")).printKubeconfig,
});

export const talosconfigCommand = buildCommand({
  docs: {
    brief: "Print the administrator's talosconfig",
    fullDescription:
      "Prints the administrator's talosconfig, with full access to every node. For a lab it contains forwarded ports on 127.0.0.1; with --lan it contains the nodes' own addresses.",
  },
  parameters,
  loader: async () => (await import("./access.run.ts")).printTalosconfig,
});
