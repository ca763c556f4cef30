import type { CatalogueEntry } from "../exit-code.ts";

export const labErrors = {
  "lab/not-running": { exit: 4, meaning: "The lab is not running." },
  "lab/not-root": { exit: 1, meaning: "The lab creates namespaces and mounts, which requires root." },
  "lab/none": { exit: 2, meaning: "The configuration describes a cluster on Proxmox, which has no lab." },
  "lab/refused": { exit: 1, meaning: "The lab's daemon could not carry out the request." },
  "lab/start-failed": { exit: 1, meaning: "The lab's daemon did not start." },
  "lab/disk-full": { exit: 1, meaning: "There is not enough disk space for a lab." },
  "lab/unknown-machine": { exit: 2, meaning: "The lab has no machine with that name." },
  "lab/settings-broken": { exit: 1, meaning: "The settings file of a lab is damaged." },
  "lab/other-network": { exit: 2, meaning: "A lab with that name exists with another network." },
  "lab/restart-needed": {
    exit: 2,
    meaning: "The lab's machines were started by an older version of castle.",
  },
  "lab/elsewhere": {
    exit: 2,
    meaning: "A lab with that name is on this host, with its state in another folder.",
  },
  "lab/unreachable-endpoint": { exit: 2, meaning: "Pods in the lab cannot reach the S3 server." },
  "lab/leftovers": { exit: 1, meaning: "Some of a lab's resources could not be removed." },
  "lab/version": { exit: 2, meaning: "The lab has no parts for the configured version." },
  "lab/kernel-too-old": { exit: 2, meaning: "The kernel of this host cannot boot that version of Talos." },
} as const satisfies Record<string, CatalogueEntry>;
