import { defineCommand } from "../define-command.ts";
import {
  clusterFlags,
  type FlagValues,
  ignoreBudgetsFlag,
  insecureRegistryFlag,
  installToolsFlag,
  switchFlag,
  machineTimeoutFlag,
  untestedFlag,
} from "../flags.ts";

const upFlags = {
  ...clusterFlags,
  yes: switchFlag(
    "Agree to every change that needs confirmation, and overwrite manual changes in castle's folder in Git",
  ),
  dryRun: switchFlag("Only show what would be done, like castle plan"),
  ...ignoreBudgetsFlag,
  ...installToolsFlag,
  ...insecureRegistryFlag,
  ...machineTimeoutFlag,
  ...untestedFlag,
} as const;

export type UpFlags = FlagValues<typeof upFlags>;

export const upCommand = defineCommand({
  brief: "Create the cluster, or update it to match castle.yaml",
  fullDescription:
    "Creates the cluster in castle.yaml: the machines (with Terraform), Talos, etcd, and Kubernetes behind the VIP. With gitops, also installs Flux and everything in Git, and waits until every site is served over HTTPS.\n\nYou can run it again at any time, including after an interruption. It only does what is missing and never deletes a machine. Running nodes are changed one at a time, and drained before a restart.\n\nOn the first run, set CASTLE_GIT_TOKEN=USER:TOKEN for a private GitOps repository over HTTPS, and CASTLE_SOPS_AGE_KEY=FILE to use an existing SOPS key. Both are saved in the secret store.\n\nExit codes: 0 the cluster is up, 1 failed, 2 invalid configuration, 3 castle's folder in Git was changed manually (--yes overwrites it), 4 timed out.",
  flags: upFlags,
  loader: async () => (await import("./up.run.ts")).createCastle,
});
