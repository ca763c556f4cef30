import { buildCommand, buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../context.ts";
import {
  aliases,
  aliasesWithYes,
  dryRunFlag,
  fileFlag,
  type FlagValues,
  outputFlag,
  yesFlag,
} from "../flags.ts";
import { resticCommand } from "./tools.ts";
import { volumesRestoreCommand } from "./volumes-restore.ts";

const changeFlags = { ...fileFlag, ...outputFlag, ...yesFlag, ...dryRunFlag } as const;
const name = {
  parse: String,
  brief: "NAMESPACE/CLAIM, or CLAIM if that is unique",
  placeholder: "NAME",
} as const;
const node = { kind: "parsed", parse: String, placeholder: "NODE" } as const;

const listCommand = buildCommand({
  docs: {
    brief: "List the volumes with their node, size and backup state",
    fullDescription:
      "Lists the claims of every storage class, and data on the data disks that has no claim. Exit code 3 if a disk cannot be read, data is missing or on two nodes, or a move or restore is unfinished.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./volumes-list.run.ts")).showVolumes,
});

const deleteFlags = {
  node: { ...node, brief: "Delete only the copy on this node", optional: true },
  ...changeFlags,
} as const;

export type DeleteFlags = FlagValues<typeof deleteFlags>;

const deleteCommand = buildCommand({
  docs: {
    brief: "Delete a volume's data and its claim",
    fullDescription: "Asks for confirmation, and fails if a pod is using the data. Backups are not affected.",
  },
  parameters: {
    flags: deleteFlags,
    aliases: aliasesWithYes,
    positional: { kind: "tuple", parameters: [name] },
  },
  loader: async () => (await import("./volumes.run.ts")).remove,
});

const moveFlags = { to: { ...node, brief: "A node with a data disk" }, ...changeFlags } as const;

export type MoveFlags = FlagValues<typeof moveFlags>;

const moveCommand = buildCommand({
  docs: {
    brief: "Move a volume to another node",
    fullDescription:
      "Stops the volume's pods, copies the data through this machine, verifies it, and starts the pods on the other node. Run the command again to continue after an interruption.",
  },
  parameters: {
    flags: moveFlags,
    aliases: aliasesWithYes,
    positional: { kind: "tuple", parameters: [name] },
  },
  loader: async () => (await import("./volumes.run.ts")).move,
});

export const volumesRoutes = buildRouteMap<string, CommandLine>({
  docs: { brief: "List, move, restore and delete persistent volumes" },
  routes: {
    list: listCommand,
    move: moveCommand,
    restore: volumesRestoreCommand,
    delete: deleteCommand,
    restic: resticCommand,
  },
  defaultCommand: "list",
});
