import { buildCommand } from "@stricli/core";
import {
  aliasesWithYes,
  fileFlag,
  outputFlag,
  type FlagValues,
  switchFlag,
  dryRunFlag,
  yesFlag,
  untestedFlag,
} from "../flags.ts";

const downFlags = {
  ...fileFlag,
  ...outputFlag,
  ...yesFlag,
  ...dryRunFlag,
  ...untestedFlag,
  deleteVolumes: switchFlag("Also delete the data disks with all volumes"),
} as const;

export type DownFlags = FlagValues<typeof downFlags>;

export const downCommand = buildCommand({
  docs: {
    brief: "Delete the cluster's machines",
    fullDescription:
      "Deletes the cluster's machines and their disks. Clones and other machines that castle did not create are never touched. The machines and their extra disks are listed first. The secrets and the data disks with their volumes are kept, so the next castle up recreates the same cluster.\n\nA lab with no machines left stops, and keeps its images and Git repositories. --delete-volumes also works on a cluster that is already down; it never deletes backups.",
  },
  parameters: { flags: downFlags, aliases: aliasesWithYes },
  loader: async () => (await import("./down.run.ts")).deleteCastle,
});
