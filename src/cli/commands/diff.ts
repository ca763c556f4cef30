import { defineCommand } from "../define-command.ts";
import {
  fileFlag,
  installToolsFlag,
  listFlag,
  machineTimeoutFlag,
  optionalArgument,
  outputFlag,
  switchFlag,
  textFlag,
} from "../flags.ts";
import { placeFlag } from "./backup.ts";

export const diffCommand = defineCommand({
  brief: "Show what a change to a Flux or Argo CD repository would do",
  fullDescription:
    "Renders the working tree and its merge base with BASE, including Helm charts. Reports data that is deleted or left behind, changes that will not work, restarts, and new images. It needs no cluster, key, or castle.yaml. With cluster access, each affected claim shows its newest backup.\n\n--rehearse restores a backup into a twin (a temporary copy of the cluster), applies the change there, and reverts it. The twin has all Secrets, so rehearse only changes that you trust.\n\nExit code 3 if data is lost, the change will not work, a part of it could not be rendered, or the rehearsal did not pass. To accept an intended result, use --accept, or add the Castle-Accept line from the report to a commit message.",
  positional: [
    optionalArgument(
      "BASE",
      "Branch or commit to compare with (default: the pull request's target, or the main branch)",
    ),
  ],
  flags: {
    ...fileFlag,
    output: { ...outputFlag.output, values: ["text", "json", "markdown"] },
    offline: switchFlag("Do not download charts or contact the cluster in castle.yaml"),
    accept: listFlag(
      "OBJECTS",
      "Accept what happens to these objects, as KIND/NAMESPACE/NAME, separated by commas",
      String,
    ),
    kubeconfig: textFlag("FILE", "Look up the affected claims in the cluster of this kubeconfig"),
    rehearse: switchFlag("Try the change on a twin with the data of a backup; only for Flux"),
    withNamespace: listFlag(
      "NAMES",
      "With --rehearse: also run these namespaces, such as a database's, separated by commas",
      String,
    ),
    backup: textFlag("BACKUP", "With --rehearse: the backup's name or file (default: newest)"),
    from: placeFlag("With --rehearse: location of the backups (default: backup.to in castle.yaml)"),
    ...installToolsFlag,
    ...machineTimeoutFlag,
  },
  loader: async () => (await import("./diff.run.ts")).runDiff,
});
