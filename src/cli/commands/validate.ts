import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag } from "../flags.ts";

export const validateCommand = buildCommand({
  docs: {
    brief: "Check a castle.yaml, and show all errors at once",
    fullDescription:
      "Checks a castle.yaml, or a file with only gitops and sites for castle publish. Shows all errors at once, with line and column. If talosctl is installed, also checks the machine configurations and their patches with it.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./validate.run.ts")).validate,
});
