import { API_SERVER, FLUX, STORAGE, type Suite } from "./suite.ts";

/** The suites that back up and restore the data of applications. */
export const dataSuites: readonly Suite[] = [
  {
    name: "volumes",
    tests: [
      "test/contract/backup-{folder-server,full-location}",
      "test/contract/backup-retention",
      "test/contract/{released-backups,storage-class,*volume*}",
      "test/e2e/volumes*",
    ],
    covers: [
      "src/cluster/{backup/volumes,volumes,backup/files,backup/recovery}/**",
      "src/manifests/platform/storage/{images,layout}.ts",
      "src/features/{backup/agent/**,volumes/delete-volume.ts,volumes/move-volume.ts,backup/verify/**}",
      "src/cli/commands/volumes*",
    ],
    sets: STORAGE,
    parts: [...API_SERVER, "restic"],
  },
  {
    name: "data",
    tests: ["test/contract/saved-claims", "test/contract/*-holds", "test/e2e/data*"],
    covers: [
      "src/cluster/{volumes,backup}/**",
      "src/manifests/platform/storage/{images,layout}.ts",
      "src/features/{backup/agent/**,restore/**,volumes/delete-volume.ts,volumes/move-volume.ts}",
      "src/cluster/change/{backup-copies,*-claims,*-restores,claim-recovery}.ts",
      "src/features/rehearsal/twin-volumes*",
      "src/clients/flux/remediation*",
      "test/fixtures/data/**",
    ],
    sets: STORAGE,
    parts: [
      ...API_SERVER,
      ...FLUX,
      "kube-controller-manager",
      "local-path-provisioner",
      "restic",
      "talosctl",
    ],
  },
  {
    name: "drivers",
    tests: ["test/contract/drivers/*"],
    covers: [
      "src/cluster/{backup/volumes,volumes,backup/recovery}/**",
      "src/manifests/platform/storage/{images,layout}.ts",
      "src/features/volumes/{delete-volume,move-volume}.ts",
      "src/clients/kubernetes/webhook-*",
    ],
    parts: [...API_SERVER, ...FLUX, "kube-controller-manager", "kubectl", "helm", "restic"],
    tools: [{ name: "sqlite3", package: "sqlite3" }],
  },
];
