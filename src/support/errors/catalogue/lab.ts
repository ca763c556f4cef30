import type { CatalogueEntry } from "../exit-code.ts";

/** The lab. */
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

  "hypervisor/port-taken": { exit: 1, meaning: "The lab's API port is in use by another program." },
  "hypervisor/state-damaged": { exit: 1, meaning: "The lab's record of its machines cannot be read." },

  "lan/name-invalid": {
    exit: 2,
    meaning: "The name of a lab, a bridge or a folder cannot be used for a network namespace.",
  },
  "lan/kernel-feature-missing": {
    exit: 1,
    meaning: "A kernel feature that the lab needs is missing and could not be loaded.",
  },
  "lan/agent-unreachable": { exit: 4, meaning: "The agent inside the lab's LAN does not respond." },
  "lan/unreachable": { exit: 4, meaning: "No machine on the lab's LAN accepted the connection." },
  "lan/service-failed": { exit: 1, meaning: "A service on the lab's LAN exited or never became ready." },
  "lan/image-broken": { exit: 1, meaning: "An OCI layout has a missing or corrupt blob." },

  "machine/no-lan": { exit: 1, meaning: "A lab machine was started before its LAN existed." },
  "machine/no-image": {
    exit: 1,
    meaning: "The root file system or disk image that a lab machine boots from is missing.",
  },
  "machine/no-firmware": { exit: 1, meaning: "The host has no UEFI firmware for a lab's virtual machine." },
  "machine/disk-format": { exit: 1, meaning: "A lab's data disk was formatted for the other driver." },
  "machine/start-failed": { exit: 1, meaning: "A lab machine exited before its init process started." },
  "machine/crashed": { exit: 1, meaning: "The console of a lab machine shows a fatal error." },
  "machine/start-timed-out": { exit: 4, meaning: "A lab machine's init process did not start in time." },
  "machine/shutdown-timed-out": { exit: 4, meaning: "A lab machine did not shut down in time." },
  "machine/running": { exit: 1, meaning: "A lab machine's disks cannot be wiped while it is running." },
  "machine/disk-in-use": { exit: 1, meaning: "The data disk of a lab machine is mounted elsewhere." },
  "machine/not-running": {
    exit: 1,
    meaning: "A lab machine's network link cannot be changed while it is off.",
  },
  "machine/will-not-die": { exit: 4, meaning: "Some of a lab machine's resources remain after power-off." },
} as const satisfies Record<string, CatalogueEntry>;
