import { defineCommand, defineRoutes } from "../define-command.ts";
import {
  argument,
  changeFlags,
  clusterFlags,
  dataLossFlag,
  type FlagValues,
  nameArgument,
  switchFlag,
  textFlag,
} from "../flags.ts";
import { resticCommand } from "./tools.ts";

const name = argument("NAME", "NAMESPACE/CLAIM, or CLAIM if that is unique");

const listCommand = defineCommand({
  brief: "List the volumes with their node, size and backup state",
  fullDescription:
    "Lists the claims of every storage class, data on the data disks that has no claim, and hostPath folders with data. Exit code 3 if a disk cannot be read, data is missing or on two nodes, or a move or restore is unfinished.",
  flags: clusterFlags,
  loader: async () => (await import("./volumes-list.run.ts")).showVolumes,
});

const deleteFlags = {
  node: { kind: "parsed", ...nameArgument("NODE", "Delete only the copy on this node"), optional: true },
  ...changeFlags,
} as const;

export type DeleteFlags = FlagValues<typeof deleteFlags>;

const deleteCommand = defineCommand({
  brief: "Delete a volume's data and its claim",
  fullDescription: "Asks for confirmation, and fails if a pod is using the data. Backups are not affected.",
  positional: [name],
  flags: deleteFlags,
  loader: async () => (await import("./volumes.run.ts")).remove,
});

const moveFlags = {
  to: { kind: "parsed", ...nameArgument("NODE", "A node with a data disk") },
  ...changeFlags,
} as const;

export type MoveFlags = FlagValues<typeof moveFlags>;

const moveCommand = defineCommand({
  brief: "Move a volume to another node",
  fullDescription:
    "Stops the volume's pods, copies the data through this machine, verifies it, and starts the pods on the other node. Run the command again to continue after an interruption.",
  positional: [name],
  flags: moveFlags,
  loader: async () => (await import("./volumes.run.ts")).move,
});

const restoreCommand = defineCommand({
  brief: "Restore one volume from a backup",
  fullDescription:
    "Writes the backup's data next to the current data, and swaps the two while the volume's pods are stopped. A claim of a CloudNativePG cluster restores the whole database. Asks for confirmation before replacing data, and deletes the old data last. Run the command again to resume after an interruption.",
  positional: [name],
  flags: {
    from: textFlag("PLACE", "Location of the backups (default: backup.to), or the same as --backup"),
    backup: textFlag(
      "BACKUP",
      "A name from castle backup list, or a file or its address (default: the newest with this volume)",
    ),
    as: textFlag("[NAMESPACE/]CLAIM", "Restore to this claim, which is created if it does not exist"),
    class: textFlag("CLASS", "Restore to a new volume of this storage class, and keep the former volume"),
    cancel: switchFlag("Give up an interrupted restore, and keep the volume's current data"),
    ...changeFlags,
    ...dataLossFlag,
  },
  loader: async () => (await import("./volumes-restore.run.ts")).runVolumeRestore,
});

export const volumesRoutes = defineRoutes({
  docs: { brief: "List, move, restore and delete persistent volumes" },
  routes: {
    list: listCommand,
    move: moveCommand,
    restore: restoreCommand,
    delete: deleteCommand,
    restic: resticCommand,
  },
  defaultCommand: "list",
});
