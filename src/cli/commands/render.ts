import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag } from "../flags.ts";

export const renderCommand = buildCommand({
  docs: {
    brief: "Write Terraform's configuration, machine configs and manifests, to read or to use yourself",
    fullDescription:
      "Writes main.tf.json, a machine configuration for every node, talosconfig, with gitops also the manifests, and a README into a folder with mode 0700; the configurations contain the castle's secrets. A castle without secrets gets new ones, and castle up uses them later. Raises nothing. It reads neither the cluster nor the repository, so the manifests do not account for Flux controllers that you installed or an earlier use of PATH/apps.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      to: {
        kind: "parsed",
        parse: String,
        brief: "Folder to write to",
        placeholder: "DIR",
        default: "rendered",
      },
    },
    aliases,
  },
  loader: async () => (await import("./render.run.ts")).renderCastle,
});
