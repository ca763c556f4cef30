import { buildCommand } from "@stricli/core";
import { aliasesWithYes, fileFlag, outputFlag, switchFlag, yesFlag } from "../flags.ts";

export const downCommand = buildCommand({
  docs: {
    brief: "Delete the castle's machines",
    fullDescription:
      "Deletes the castle's machines with their own disks, and nothing without the castle's tag. Extra disks that would be destroyed are named first. The secrets and the data disks with their volumes stay, so the next castle up raises the same castle. A lab without machines stops, and keeps its published and loaded images and its Git repositories. --delete-volumes also works on a castle that is down; it never deletes backups.",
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
