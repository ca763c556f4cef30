import type { CatalogueEntry } from "../exit-code.ts";

export const backupErrors = {
  "backup/damaged": { exit: 1, meaning: "A backup, or a snapshot for one, is damaged." },
  "backup/key": {
    exit: 1,
    meaning: "A backup was encrypted for another age identity, or its volumes with another key.",
  },
  "backup/foreign": { exit: 1, meaning: "A backup belongs to another castle." },
  "backup/old": { exit: 1, meaning: "A backup is older than a restore takes without --allow-old." },
  "backup/version": {
    exit: 1,
    meaning: "A backup was taken with other versions of Talos or Kubernetes than the spec names.",
  },
  "backup/not-found": { exit: 1, meaning: "There is no such backup." },
  "backup/place": { exit: 1, meaning: "The place for backups cannot be used." },
  "backup/locked": {
    exit: 1,
    meaning: "Another backup, or another restic, is using the volumes' repository.",
  },
  "backup/hook": { exit: 1, meaning: "A pod's backup command failed." },
  "backup/schedule": { exit: 1, meaning: "Scheduled backups cannot be set up." },
  "backup/unproven": { exit: 1, meaning: "A backup could not be proved on this machine." },
} as const satisfies Record<string, CatalogueEntry>;
