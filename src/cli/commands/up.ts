import { buildCommand } from "@stricli/core";
import {
  aliasesWithYes,
  fileFlag,
  ignoreBudgetsFlag,
  insecureRegistryFlag,
  installToolsFlag,
  outputFlag,
  switchFlag,
  timeoutFlag,
} from "../flags.ts";

export const upCommand = buildCommand({
  docs: {
    brief: "Raise the castle, or continue an interrupted run",
    fullDescription:
      "Raises the castle of the spec: machines with Terraform, Talos, etcd, Kubernetes behind the VIP; with gitops also Flux and everything in Git, until every site serves its page over HTTPS. It checks first and only does what is missing, so it can be run again at any time; it deletes no machine. Running nodes are changed one at a time, and drained before a restart. A private GitOps repository over HTTPS needs CASTLE_GIT_TOKEN=USER:TOKEN once, and an existing SOPS key CASTLE_SOPS_AGE_KEY=FILE; the secret store keeps both. Exit codes: 0 the castle is up, 1 failed, 2 error in the spec, 3 castle's folder in Git was changed manually (--yes overwrites it), 4 something did not answer in time.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      yes: switchFlag("Overwrite manual changes in castle's folder in Git"),
      ...ignoreBudgetsFlag,
      ...installToolsFlag,
      ...insecureRegistryFlag,
      ...timeoutFlag,
    },
    aliases: aliasesWithYes,
  },
  loader: async () => (await import("./up.run.ts")).raiseCastle,
});
