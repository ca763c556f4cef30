import { defineCommand } from "../define-command.ts";
import {
  argument,
  changeFlags,
  dataLossFlag,
  type FlagValues,
  ignoreBudgetsFlag,
  keyLossFlag,
  listFlag,
  machineTimeoutFlag,
  nameArgument,
  nodeChangeFlags,
  parsedFlag,
  parseWholeNumber,
  switchFlag,
  textFlag,
  untestedFlag,
} from "../flags.ts";

function parseNodeName(text: string): string {
  if (/^[a-z\d][a-z\d-]{0,62}(?:\.[a-z\d-]{1,63})*$/i.test(text)) return text.toLowerCase();
  throw new Error(`${text} is not a name of up to 63 letters, digits and hyphens, with an optional domain`);
}

const scaleFlags = {
  ...nodeChangeFlags,
  ...ignoreBudgetsFlag,
  controlPlanes: parsedFlag("N", "Number of control planes (default: unchanged)", parseWholeNumber),
  workers: parsedFlag("N", "Number of workers (default: unchanged)", parseWholeNumber),
  pool: listFlag("NAME=N", "A pool and its number of nodes; can be repeated", String),
  count: parsedFlag("N", "Number of nodes for --pool NAME", parseWholeNumber),
  names: listFlag("NAME", "Names for new nodes, after the pool's spare names", parseNodeName),
  prune: switchFlag("Remove the nodes that were deleted, renamed or moved in castle.yaml"),
} as const;

export type ScaleFlags = FlagValues<typeof scaleFlags>;

export const scaleCommand = defineCommand({
  brief: "Change the number of nodes",
  fullDescription:
    "Updates the node count in castle.yaml, leaving the rest of the file unchanged, and applies the change. Scaling down removes the last nodes one at a time: each is drained, removed from etcd and Kubernetes, and deleted. Scaling up adds control planes one at a time, as etcd learners. The number of control planes must be odd. New nodes use their pool's spare names first.",
  positional: [{ brief: "The same as --count", parse: parseWholeNumber, placeholder: "N", optional: true }],
  flags: scaleFlags,
  loader: async () => (await import("./nodes.run.ts")).scale,
});

const shiftFlags = {
  ...nodeChangeFlags,
  to: { kind: "parsed", ...argument("ADDRESS", "The new address of the first control plane") },
  addressRange: textFlag(
    "FIRST-LAST",
    "The load balancer's new addresses (default: the old ones, moved by the same offset)",
  ),
} as const;

export type ShiftFlags = FlagValues<typeof shiftFlags>;

export const shiftCommand = defineCommand({
  brief: "Move the cluster to different IP addresses",
  fullDescription:
    "The first control plane gets the given address; the VIP, all other nodes and the load balancer's addresses move by the same offset. Checks first that the new addresses are free. Then the volumes on the system disks are saved, and every node is wiped and recreated at its new address, with the same secrets, certificates, and data. Everything in Git is restored.",
  flags: shiftFlags,
  loader: async () => (await import("./nodes.run.ts")).shift,
});

const replaceFlags = { ...nodeChangeFlags, ...ignoreBudgetsFlag } as const;

export type ReplaceFlags = FlagValues<typeof replaceFlags>;

export const replaceCommand = defineCommand({
  brief: "Replace a node, keeping its name and address",
  fullDescription:
    "Removes the node from etcd, if the quorum allows it, and from Kubernetes and discovery. Deletes its machine and disk, and creates a new one. A control plane joins etcd as a learner and is then promoted. A running node is drained first; a failed node does not need to respond. The volumes on its system disk are saved first, and return with every write.",
  positional: [nameArgument("NODE", "The node's name")],
  flags: replaceFlags,
  loader: async () => (await import("./nodes.run.ts")).replaceOneNode,
});

const resetFlags = { ...changeFlags, ...dataLossFlag, ...machineTimeoutFlag, ...untestedFlag } as const;

export type ResetFlags = FlagValues<typeof resetFlags>;

export const resetCommand = defineCommand({
  brief: "Wipe all nodes and verify that they are empty",
  fullDescription:
    "Wipes the system disks of all nodes and returns them to maintenance mode. Machines and secrets are kept, so the next castle up recreates the same cluster on empty disks. Data in etcd is lost. The volumes on the system disks are saved first, and return with castle up. The data disks keep their volumes.",
  flags: resetFlags,
  loader: async () => (await import("./nodes.run.ts")).resetNodes,
});

const rebuildFlags = {
  ...nodeChangeFlags,
  newClusterSecrets: switchFlag(
    "Create new certificate authorities, tokens and keys; the store keeps the old ones",
  ),
  ...keyLossFlag,
} as const;

export type RebuildFlags = FlagValues<typeof rebuildFlags>;

export const rebuildCommand = defineCommand({
  brief: "Wipe all nodes and recreate the cluster (reset, then up)",
  fullDescription:
    "Wipes every node and recreates the cluster with the secrets and certificates from its store. --new-cluster-secrets creates new secrets and keeps the old ones in the store under another name: every existing kubeconfig and talosconfig stops working. Data in etcd is lost. The volumes on the system disks are saved first and return, the data disks keep theirs, and everything in Git is restored. To replace a certificate authority without a wipe, use castle rotate.",
  flags: rebuildFlags,
  loader: async () => (await import("./nodes.run.ts")).rebuildCastle,
});
