import { buildCommand } from "@stricli/core";
import { aliasesWithYes, fileFlag, outputFlag, switchFlag, yesFlag } from "../flags.ts";

export const downCommand = buildCommand({
  docs: {
    brief: "Delete the cluster's machines",
    fullDescription:
      "Deletes the cluster's machines and their disks. Machines without the cluster's tag are never touched. Extra disks that would be destroyed are listed first. The secrets and the data disks with their volumes are kept, so the next castle up recreates the same cluster.\n\nA lab with no machines left stops, and keeps its images and Git repositories. --delete-volumes also works on a cluster that is already down; it never deletes backups.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      ...yesFlag,
      deleteVolumes: switchFlag("Also delete the data disks with all volumes"),
    },
    aliases: aliasesWithYes,
  },
  loader: async () => (await import("./down.run.ts")).deleteCastle,
});
