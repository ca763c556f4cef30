import type { CatalogueEntry } from "../exit-code.ts";

export const lifecycleErrors = {
  "lifecycle/timed-out": { exit: 4, meaning: "A step timed out." },
  "lifecycle/locked": { exit: 1, meaning: "Another castle command is changing this cluster." },
  "lifecycle/lock-lost": {
    exit: 1,
    meaning: "Another operator took over the cluster's lock while the command was running.",
  },
  "lifecycle/foreign-node": {
    exit: 1,
    meaning: "A node belongs to another cluster, or still has an old cluster's disk.",
  },
  "lifecycle/address-taken": {
    exit: 1,
    meaning: "An address that the cluster needs is already in use.",
  },
  "lifecycle/not-adoptable": { exit: 1, meaning: "castle cannot read or describe the running cluster." },
  "lifecycle/handed-over": { exit: 1, meaning: "castle leave has handed the cluster over." },
  "lifecycle/in-maintenance": { exit: 1, meaning: "The command needs a node whose host is in maintenance." },
  "lifecycle/still-running": { exit: 1, meaning: "A machine could not be shut down." },
  "lifecycle/not-started": {
    exit: 1,
    meaning: "A machine could not be started, or runs under another name.",
  },
  "lifecycle/not-raised": {
    exit: 1,
    meaning: "The cluster has not been created, or the secret store lacks its credentials.",
  },
  "lifecycle/needs-yes": { exit: 2, meaning: "The command would destroy something and needs --yes." },
  "lifecycle/unplanned": {
    exit: 1,
    meaning: "The command was about to destroy something that its plan did not name.",
  },
  "lifecycle/quorum": { exit: 1, meaning: "etcd would lose its quorum, or has lost it." },
  "lifecycle/unfinished": {
    exit: 1,
    meaning: "An earlier operation was interrupted and has to be finished first.",
  },
  "lifecycle/cni-change": {
    exit: 2,
    meaning: "The CNI in castle.yaml differs from that of the cluster or the backup.",
  },
  "lifecycle/upgrade-order": {
    exit: 2,
    meaning: "The versions in castle.yaml differ from the running ones, or there is no upgrade path to them.",
  },
  "lifecycle/untested-version": {
    exit: 2,
    meaning:
      "Talos or Kubernetes is newer than this castle knows, and the command would configure, wipe, or delete machines.",
  },
  "lifecycle/upgrade-blocked": {
    exit: 3,
    meaning: "The upgrade did not start because a preflight check failed.",
  },
  "lifecycle/drain-blocked": {
    exit: 4,
    meaning: "Pods could not be evicted from a node, so it was not taken down.",
  },
  "lifecycle/storage-at-risk": {
    exit: 1,
    meaning: "Taking the node down would endanger data in Ceph or Longhorn.",
  },
  "lifecycle/upgrade-failed": {
    exit: 4,
    meaning: "A component or node did not become ready after an upgrade.",
  },
  "lifecycle/etcd-failed": { exit: 1, meaning: "A control plane cannot pull the image of etcd." },
  "lifecycle/not-applied": {
    exit: 1,
    meaning: "A node accepted a machine configuration but runs another one.",
  },
  "lifecycle/quarantined": {
    exit: 1,
    meaning: "An address belonged to a removed node that other systems still reference.",
  },
  "lifecycle/address-changed": {
    exit: 2,
    meaning: "castle.yaml changes the address of an existing node or the VIP.",
  },
  "lifecycle/no-such-node": { exit: 2, meaning: "The cluster has no node with that name." },
  "lifecycle/no-room": { exit: 2, meaning: "The network does not have enough free addresses." },
  "lifecycle/secrets-lost": {
    exit: 1,
    meaning: "Machines exist, but the secrets they were created with are missing.",
  },
} as const satisfies Record<string, CatalogueEntry>;
