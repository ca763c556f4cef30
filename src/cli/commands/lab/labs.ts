import { defineCommand } from "../../define-command.ts";
import { changeFlags, clusterFlags, installToolsFlag, optionalArgument, switchFlag } from "../../flags.ts";

const labParameter = [optionalArgument("LAB", "The lab's name (default: from castle.yaml)")] as const;

export const labUpCommand = defineCommand({
  brief: "Start a new lab, or an existing one with its machines",
  fullDescription:
    "Starts the lab's daemon. After a restart of the host, or after lab down --keep-disks, it starts the machines that were running, with their disks. The endpoint and token for other clients of the Proxmox API are in a file that only root can read.",
  positional: labParameter,
  flags: { ...clusterFlags, ...installToolsFlag },
  loader: async () => (await import("./labs.run.ts")).startLabByName,
});

export const labDownCommand = defineCommand({
  brief: "Remove a lab with its daemon, machines and network",
  fullDescription:
    "Stops the daemon and removes all of the lab's processes, namespaces, mounts, cgroups and files. Data disks are kept unless you pass --delete-volumes. Also works for a crashed lab. If the lab has machines or data, castle asks for confirmation unless you pass --yes; --keep-disks keeps them for the next lab up.",
  positional: labParameter,
  flags: {
    ...changeFlags,
    keepDisks: switchFlag("Keep disks and settings for the next lab up"),
    deleteVolumes: switchFlag("Also delete the data disks with all volumes"),
  },
  loader: async () => (await import("./down.run.ts")).removeLab,
});

export const labStatusCommand = defineCommand({
  brief: "Show a lab's endpoint, machines, memory and forwarded ports",
  fullDescription: "Exit code 3 if the lab is not up, or belongs to another user.",
  positional: labParameter,
  flags: clusterFlags,
  loader: async () => (await import("./labs.run.ts")).showLab,
});
