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
      "src/{volumes,agent,backup,lifecycle/volumes,operations/verify}/**",
      "src/cli/commands/volumes*",
    ],
    sets: STORAGE,
    parts: [...API_SERVER, "restic"],
  },
  {
    name: "data",
    tests: ["test/contract/saved-claims", "test/contract/*-holds", "test/e2e/data*"],
    covers: [
      "src/{volumes,agent,lifecycle/{backup,volumes},operations/restore}/**",
      "src/operations/change/{backup-copies,*-claims,*-restores,claim-recovery}.ts",
      "src/operations/rehearsal/twin-volumes*",
      "src/flux/remediation*",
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
    covers: ["src/{volumes,lifecycle/volumes}/**", "src/kubernetes/webhook-*"],
    parts: [...API_SERVER, ...FLUX, "kube-controller-manager", "kubectl", "helm", "restic"],
    tools: [{ name: "sqlite3", package: "sqlite3" }],
  },
];
