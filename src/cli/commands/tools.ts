import { defineCommand } from "../define-command.ts";
import { argument, fileFlag, textFlag } from "../flags.ts";

const parameters = {
  flags: fileFlag,
  positional: { kind: "array", parameter: argument("ARG", "Arguments to pass to the program") },
} as const;

export const kubectlCommand = defineCommand({
  brief: "Run kubectl, for example: castle kubectl get pods -A",
  fullDescription:
    "Runs kubectl with the cluster's kubeconfig, and exits with its exit code. -f is castle's flag if it names a cluster's configuration file, and otherwise kubectl's. All arguments after a leading -- are kubectl's.",
  ...parameters,
  loader: async () => (await import("./tools.run.ts")).runKubectl,
});

export const talosctlCommand = defineCommand({
  brief: "Run talosctl, for example: castle talosctl get members",
  fullDescription:
    "Runs talosctl with the cluster's talosconfig, and exits with its exit code. Arguments are passed as for castle kubectl. Without -n, the first control plane is the target; you can use node names from castle.yaml instead of addresses.",
  ...parameters,
  loader: async () => (await import("./tools.run.ts")).runTalosctl,
});

export const resticCommand = defineCommand({
  brief: "Run restic on the volume backups: castle volumes restic snapshots",
  fullDescription:
    "Runs restic with the repository and its key in the environment, and exits with its exit code. Arguments are passed as for castle kubectl. Does not need a running cluster.",
  ...parameters,
  flags: {
    from: textFlag(
      "PLACE",
      "A folder, or an s3:// or sftp:// address, instead of the location in castle.yaml",
    ),
    ...fileFlag,
  },
  loader: async () => (await import("./volumes-restic.run.ts")).runRestic,
});

/** They pass the flags that castle does not know to their program. */
export const TOOL_COMMANDS = [kubectlCommand, talosctlCommand, resticCommand];
