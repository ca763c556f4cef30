import type { CatalogueEntry } from "../exit-code.ts";

export const lifecycleErrors = {
  "lifecycle/timed-out": { exit: 4, meaning: "A step did not reach its goal in its time." },
  "lifecycle/locked": { exit: 1, meaning: "Another castle command is changing this castle." },
  "lifecycle/lock-lost": {
    exit: 1,
    meaning: "Another operator took the castle's lock over during the work.",
  },
  "lifecycle/foreign-node": {
    exit: 1,
    meaning: "A node belongs to another castle, or keeps an old castle's disk.",
  },
  "lifecycle/address-taken": {
    exit: 1,
    meaning: "Something already answers on an address that the castle needs.",
  },
  "lifecycle/not-raised": { exit: 1, meaning: "The castle has not been raised from here." },
  "lifecycle/needs-yes": { exit: 2, meaning: "The command would destroy something and needs --yes." },
  "lifecycle/quorum": { exit: 1, meaning: "etcd would lose its quorum, or has lost it." },
  "lifecycle/unfinished": {
    exit: 1,
    meaning: "An earlier operation was interrupted and has to be finished first.",
  },
  "lifecycle/cni-change": { exit: 2, meaning: "castle.yaml has another CNI than the cluster or the backup." },
  "lifecycle/upgrade-order": {
    exit: 2,
    meaning: "castle.yaml has other versions than the castle runs, or there is no way to the wanted ones.",
  },
  "lifecycle/upgrade-blocked": {
    exit: 3,
    meaning: "Something would stop the upgrade halfway, so it did not start.",
  },
  "lifecycle/drain-blocked": {
    exit: 4,
    meaning: "Pods did not leave a cordoned node, so it was not restarted.",
  },
  "lifecycle/upgrade-failed": {
    exit: 4,
    meaning: "After an upgrade, a component or a node does not get ready.",
  },
  "lifecycle/not-applied": {
    exit: 1,
    meaning: "A node accepted a machine configuration but runs another one.",
  },
  "lifecycle/quarantined": {
    exit: 1,
    meaning: "An address belonged to a node that was removed, and other systems still remember that node.",
  },
  "lifecycle/address-changed": {
    exit: 2,
    meaning: "castle.yaml gives an existing node, or the VIP, another address.",
  },
  "lifecycle/no-such-node": { exit: 2, meaning: "The castle has no node of that name." },
  "lifecycle/no-room": { exit: 2, meaning: "The network has no free addresses for what was asked." },
  "lifecycle/secrets-lost": {
    exit: 1,
    meaning: "Machines exist, but the secrets that they were made with are gone.",
  },
} as const satisfies Record<string, CatalogueEntry>;
