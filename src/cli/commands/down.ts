import { defineCommand } from "../define-command.ts";
import { changeFlags, dataLossFlag, type FlagValues, switchFlag, untestedFlag } from "../flags.ts";

const downFlags = {
  ...changeFlags,
  ...dataLossFlag,
  ...untestedFlag,
  deleteVolumes: switchFlag("Delete all volumes without saving them, also the data disks"),
} as const;

export type DownFlags = FlagValues<typeof downFlags>;

export const downCommand = defineCommand({
  brief: "Delete the cluster's machines",
  fullDescription:
    "Deletes the cluster's machines and their disks. Clones and other machines that castle did not create are never touched. The machines and their extra disks are listed first. The volumes on their system disks are saved to the backup location, and the secrets and the data disks are kept, so the next castle up recreates the same cluster with its data.\n\nA lab with no machines left stops, and keeps its images and Git repositories. --delete-volumes also works on a cluster that is already down; it never deletes backups.",
  flags: downFlags,
  loader: async () => (await import("./down.run.ts")).deleteCastle,
});
