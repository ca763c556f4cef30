import type { CatalogueEntry } from "../exit-code.ts";

export const backupErrors = {
  "backup/damaged": { exit: 1, meaning: "A backup or its etcd snapshot is damaged." },
  "backup/key": {
    exit: 1,
    meaning: "A backup was encrypted for another age identity, or its volumes with another key.",
  },
  "backup/foreign": { exit: 1, meaning: "A backup belongs to another cluster." },
  "backup/old": { exit: 1, meaning: "The backup is too old to restore without --allow-old." },
  "backup/version": {
    exit: 1,
    meaning:
      "The backup's Talos or Kubernetes version differs from castle.yaml, or the nodes' Talos cannot run it.",
  },
  "backup/etcd-data": { exit: 1, meaning: "A restore cannot remove etcd's data from a control plane." },
  "backup/data-loss": { exit: 1, meaning: "A restore could destroy data that the backup does not have." },
  "backup/not-found": { exit: 1, meaning: "The backup does not exist." },
  "backup/place": { exit: 1, meaning: "The backup location cannot be used." },
  "backup/locked": {
    exit: 1,
    meaning: "Another backup or restic process is using the volumes' repository.",
  },
  "backup/hook": { exit: 1, meaning: "A pod's backup command failed." },
  "backup/too-large": { exit: 1, meaning: "etcd's database is too large for a backup." },
  "backup/schedule": { exit: 1, meaning: "Scheduled backups cannot be set up." },
  "backup/metrics": { exit: 1, meaning: "The backup alerts cannot be added to your own Prometheus." },
  "backup/unproven": { exit: 1, meaning: "A backup could not be verified on this machine." },
} as const satisfies Record<string, CatalogueEntry>;
