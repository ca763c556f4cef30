import { defineCommand } from "../define-command.ts";
import { clusterFlags, defaultFlag, type FlagValues } from "../flags.ts";

const renderFlags = {
  ...clusterFlags,
  to: defaultFlag("DIR", "Folder to write to", String, "rendered"),
} as const;

export type RenderFlags = FlagValues<typeof renderFlags>;

export const renderCommand = defineCommand({
  brief: "Export the Terraform files, machine configs and manifests",
  fullDescription:
    "Writes main.tf.json, a machine configuration for every node, talosconfig, the manifests (with gitops) and a README to a folder with mode 0700. The configurations contain the cluster's secrets. If there are no secrets yet, they are generated, and castle up uses them later.\n\nDoes not create machines or read the cluster or the repository, so the manifests do not account for Flux controllers that you installed or an earlier use of PATH/apps.",
  flags: renderFlags,
  loader: async () => (await import("./render.run.ts")).renderCastle,
});
