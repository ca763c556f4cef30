import { buildCommand } from "@stricli/core";
import { aliasesWithYes, dryRunFlag, fileFlag, outputFlag, yesFlag } from "../flags.ts";

export const volumesRestoreCommand = buildCommand({
  docs: {
    brief: "Restore one volume from a backup",
    fullDescription:
      "Writes the backup's data next to the current data, stops the volume's pods, swaps the two, and restarts the pods. Asks for confirmation before replacing data, and deletes the old data last. Run the command again to resume after an interruption.",
  },
  parameters: {
    flags: {
      from: {
        kind: "parsed",
        parse: String,
        brief: "A name from castle backups, a file or s3://BUCKET/KEY (default: the newest with this volume)",
        placeholder: "BACKUP",
        optional: true,
      },
      ...fileFlag,
      ...outputFlag,
      ...yesFlag,
      ...dryRunFlag,
    },
    aliases: aliasesWithYes,
    positional: {
      kind: "tuple",
      parameters: [
        { parse: String, brief: "NAMESPACE/CLAIM, or CLAIM if that is unique", placeholder: "NAME" },
      ],
    },
  },
  loader: async () => (await import("./volumes-restore.run.ts")).restoreVolume,
});
