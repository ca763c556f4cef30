import { defineCommand } from "../define-command.ts";
import {
  argument,
  clusterFlags,
  insecureRegistryFlag,
  installToolsFlag,
  listFlag,
  overwriteFlag,
  switchFlag,
  machineTimeoutFlag,
  yesFlag,
  untestedFlag,
} from "../flags.ts";
import { placeFlag } from "./backup.ts";
import { endpointFlags } from "./init.ts";

export const restoreCommand = defineCommand({
  brief: "Restore the cluster and its volumes from a backup",
  fullDescription:
    "BACKUP is a file, its s3:// or sftp:// address, a name from castle backup list, or newest. castle checks the backup before changing anything. It rejects a backup that is damaged, belongs to another cluster, has different versions, or is old (older than 7 days, or not the newest; see --allow-old).\n\ncastle then removes etcd's data from the control planes, restarts all nodes, and starts etcd from the backup. Everything else on the nodes' disks is kept. Volumes missing from the data disks are restored before their pods start; the others keep their data unless you add --overwrite-volumes. You only need the backup and the age identity: if castle.yaml or the files it references are missing, they are restored too. For other hardware, see --endpoint and --config-only.\n\nWorkloads that cannot start do not stop the restore. They are listed at the end, with the command to run. Exit code 3 if the restored cluster is not healthy, or if claims start without their data.",
  positional: [argument("BACKUP", "The backup, or newest")],
  flags: {
    ...clusterFlags,
    ...yesFlag,
    ...overwriteFlag,
    ...installToolsFlag,
    ...insecureRegistryFlag,
    ...machineTimeoutFlag,
    ...untestedFlag,
    from: placeFlag("Location of the backups (default: backup.to in castle.yaml)"),
    allowOld: switchFlag("Accept an old backup"),
    overwriteVolumes: switchFlag("Replace the data on surviving disks with the backup's"),
    skipVolumes: switchFlag("Restore the objects only, and leave the data disks as they are"),
    except: listFlag("CLAIMS", "Leave out the data of these claims, as NAMESPACE/CLAIM", String),
    mapClass: listFlag(
      "FROM=TO",
      "Give a claim, or all claims of a storage class, new volumes of another class",
      String,
    ),
    configOnly: switchFlag(
      "Only write castle.yaml and its files, so that you can edit them for other hardware",
    ),
    ...endpointFlags,
    endpoint: {
      ...endpointFlags.endpoint,
      brief: "In an empty folder: adapt castle.yaml to the Proxmox hosts behind this API",
    },
    wipe: listFlag(
      "NODES",
      "Wipe the partition with etcd's data on these control planes, if the data alone cannot be removed",
      String,
    ),
    acceptDataLoss: switchFlag(
      "Go on although data cannot be saved first, or Longhorn, Rook or Mayastor may destroy some",
    ),
    dryRun: switchFlag("Only check the backup and show what would be lost"),
  },
  loader: async () => (await import("./restore.run.ts")).restoreCastle,
});
