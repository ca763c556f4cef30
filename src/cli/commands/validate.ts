import { defineCommand } from "../define-command.ts";
import { clusterFlags } from "../flags.ts";

export const validateCommand = defineCommand({
  brief: "Check castle.yaml for errors",
  fullDescription:
    "Checks a castle.yaml, or a file with only gitops and sites for castle publish. Shows all errors, with line and column. If talosctl is installed, also checks the machine configurations and their patches with it. Otherwise, patches are only checked for unknown keys and wrong types.",
  flags: clusterFlags,
  loader: async () => (await import("./validate.run.ts")).validate,
});
