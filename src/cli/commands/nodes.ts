import { buildCommand } from "@stricli/core";
import {
  ignoreBudgetsFlag,
  aliasesWithYes,
  dryRunFlag,
  type FlagValues,
  fileFlag,
  formerFlag,
  formerSwitch,
  keyLossFlag,
  nodeChangeFlags,
  optionalText,
  outputFlag,
  parseWholeNumber,
  switchFlag,
  machineTimeoutFlag,
  yesFlag,
  untestedFlag,
} from "../flags.ts";

function parseNodeName(text: string): string {
  if (/^[a-z\d][a-z\d-]{0,62}(?:\.[a-z\d-]{1,63})*$/i.test(text)) return text.toLowerCase();
  throw new Error(`${text} is not a name of up to 63 letters, digits and hyphens, with an optional domain`);
}

const scaleFlags = {
  ...nodeChangeFlags,
  ...ignoreBudgetsFlag,
  controlPlanes: {
    kind: "parsed",
    parse: parseWholeNumber,
    brief: "Number of control planes (default: unchanged)",
    placeholder: "N",
    optional: true,
  },
  workers: {
    kind: "parsed",
    parse: parseWholeNumber,
    brief: "Number of workers (default: unchanged)",
    placeholder: "N",
    optional: true,
  },
  pool: {
    kind: "parsed",
    parse: String,
    brief: "A pool and its number of nodes; can be repeated",
    placeholder: "NAME=N",
    variadic: ",",
    optional: true,
  },
  count: {
    kind: "parsed",
    parse: parseWholeNumber,
    brief: "Number of nodes for --pool NAME",
    placeholder: "N",
    optional: true,
  },
  names: {
    kind: "parsed",
    parse: parseNodeName,
    brief: "Names for new nodes, after the pool's spare names",
    placeholder: "NAME",
    variadic: ",",
    optional: true,
  },
  prune: switchFlag("Remove the nodes that were deleted, renamed or moved in castle.yaml"),
} as const;

export type ScaleFlags = FlagValues<typeof scaleFlags>;

export const scaleCommand = buildCommand({
  docs: {
    brief: "Change the number of nodes",
    fullDescription:
      "Updates the node count in castle.yaml, leaving the rest of the file unchanged, and applies the change. Scaling down removes the last nodes one at a time: each is drained, removed from etcd and Kubernetes, and deleted. Scaling up adds control planes one at a time, as etcd learners. The number of control planes must be odd. New nodes use their pool's spare names first.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [
        { brief: "The same as --count", parse: parseWholeNumber, placeholder: "N", optional: true },
      ],
    },
    flags: scaleFlags,
    aliases: aliasesWithYes,
  },
  loader: async () => (await import("./nodes.run.ts")).scale,
});

const shiftFlags = {
  ...nodeChangeFlags,
  to: {
    kind: "parsed",
    parse: String,
    brief: "The new address of the first control plane",
    placeholder: "ADDRESS",
  },
  addressRange: {
    ...optionalText,
    brief: "The load balancer's new addresses (default: the old ones, moved by the same offset)",
    placeholder: "FIRST-LAST",
  },
  pool: formerFlag(optionalText, "--address-range"),
} as const;

export type ShiftFlags = FlagValues<typeof shiftFlags>;

export const shiftCommand = buildCommand({
  docs: {
    brief: "Move the cluster to different IP addresses",
    fullDescription:
      "The first control plane gets the given address; the VIP, all other nodes and the load balancer's addresses move by the same offset. Checks first that the new addresses are free, and lists the persistent volumes that will be lost. Then every node is wiped and recreated at its new address, with the same secrets and certificates. Everything in Git is restored.",
  },
  parameters: { flags: shiftFlags, aliases: aliasesWithYes },
  loader: async () => (await import("./nodes.run.ts")).shift,
});

const replaceFlags = { ...nodeChangeFlags, ...ignoreBudgetsFlag } as const;

export type ReplaceFlags = FlagValues<typeof replaceFlags>;

export const replaceCommand = buildCommand({
  docs: {
    brief: "Replace a node, keeping its name and address",
    fullDescription:
      "Removes the node from etcd, if the quorum allows it, and from Kubernetes and discovery. Deletes its machine and disk, and creates a new one. A control plane joins etcd as a learner and is then promoted. A running node is drained first; a failed node does not need to respond. The data on its disk is lost.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [{ brief: "The node's name", parse: String, placeholder: "NODE" }],
    },
    flags: replaceFlags,
    aliases: aliasesWithYes,
  },
  loader: async () => (await import("./nodes.run.ts")).replaceOneNode,
});

const resetFlags = {
  ...fileFlag,
  ...outputFlag,
  ...yesFlag,
  ...dryRunFlag,
  ...machineTimeoutFlag,
  ...untestedFlag,
} as const;

export type ResetFlags = FlagValues<typeof resetFlags>;

export const resetCommand = buildCommand({
  docs: {
    brief: "Wipe all nodes and verify that they are empty",
    fullDescription:
      "Wipes the system disks of all nodes and returns them to maintenance mode. Machines and secrets are kept, so the next castle up recreates the same cluster on empty disks. Data in etcd and on the system disks is lost. The data disks keep their volumes.",
  },
  parameters: { flags: resetFlags, aliases: aliasesWithYes },
  loader: async () => (await import("./nodes.run.ts")).resetNodes,
});

const rebuildFlags = {
  ...nodeChangeFlags,
  newClusterSecrets: switchFlag(
    "Create new certificate authorities, tokens and keys; the store keeps the old ones",
  ),
  newIdentity: formerSwitch("--new-cluster-secrets"),
  ...keyLossFlag,
} as const;

export type RebuildFlags = FlagValues<typeof rebuildFlags>;

export const rebuildCommand = buildCommand({
  docs: {
    brief: "Wipe all nodes and recreate the cluster (reset, then up)",
    fullDescription:
      "Wipes every node and recreates the cluster with the secrets and certificates from its store. --new-cluster-secrets creates new secrets and keeps the old ones in the store under another name: every existing kubeconfig and talosconfig stops working. Data in etcd and on the system disks is lost. The data disks keep their volumes, and everything in Git is restored. To replace a certificate authority without a wipe, use castle rotate.",
  },
  parameters: { flags: rebuildFlags, aliases: aliasesWithYes },
  loader: async () => (await import("./nodes.run.ts")).rebuildCastle,
});
