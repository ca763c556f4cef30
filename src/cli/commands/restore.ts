import { buildCommand } from "@stricli/core";
import {
  aliasesWithYes,
  fileFlag,
  insecureRegistryFlag,
  installToolsFlag,
  outputFlag,
  overwriteFlag,
  switchFlag,
  timeoutFlag,
  yesFlag,
} from "../flags.ts";
import { placeFlag } from "./backup.ts";

export const restoreCommand = buildCommand({
  docs: {
    brief: "Restore the castle from a backup, with its Kubernetes objects and volumes",
    fullDescription:
      "BACKUP is a file, s3://BUCKET/KEY, a name from castle backups, or newest. castle checks the backup before anything changes, and refuses one that is damaged, of another castle or other versions, or old (more than 7 days, or not the newest; --allow-old accepts it). Then every node is wiped, and the castle is raised again with the backup's etcd and secrets. Volumes that no data disk has are restored before their pods start; the others keep their data unless you add --overwrite-volumes. Only the backup and the age identity are needed: a missing castle.yaml and the files that it names come back from the backup. A workload that cannot start does not stop the restore: it is named at the end, with the command to run. Exit code 3 if the restored castle is not healthy.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [{ brief: "The backup, or newest", placeholder: "BACKUP", parse: String }],
    },
    flags: {
      ...fileFlag,
      ...outputFlag,
      ...yesFlag,
      ...overwriteFlag,
      ...installToolsFlag,
      ...insecureRegistryFlag,
      ...timeoutFlag,
      from: placeFlag("Location of the backups (default: backup.to of the spec)"),
      allowOld: switchFlag("Accept an old backup"),
      overwriteVolumes: switchFlag("Replace the data on surviving disks with the backup's"),
      skipVolumes: switchFlag("Restore the objects only, and leave the data disks as they are"),
      dryRun: switchFlag("Check the backup and show what would be lost, and change nothing"),
    },
    aliases: aliasesWithYes,
  },
  loader: async () => (await import("./restore.run.ts")).restoreCastle,
});
