import type { CatalogueEntry } from "../exit-code.ts";

export const machineErrors = {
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
