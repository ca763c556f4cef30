import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag } from "../../flags.ts";

export const labManifestsCommand = buildCommand({
  docs: {
    brief: "Clone the GitOps repository from the lab's Git server",
    fullDescription:
      "Clones the repository that Flux syncs from and sets up credentials, so that git pull and git push work. Put your changes in the overrides folder; castle reconcile applies them immediately. An existing clone keeps its content, and its remote is updated if the lab was recreated.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [{ parse: String, brief: "Folder for the clone", placeholder: "FOLDER" }],
    },
    flags: { ...fileFlag, ...outputFlag },
    aliases,
  },
  loader: async () => (await import("./manifests.run.ts")).runClone,
});
