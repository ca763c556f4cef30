import { buildCommand } from "@stricli/core";
import { aliasesWithYes, dryRunFlag, fileFlag, outputFlag, yesFlag } from "../flags.ts";

export const volumesRestoreCommand = buildCommand({
  docs: {
    brief: "Restore one volume from a backup",
    fullDescription:
      "Writes the backup's data next to the current data, and swaps the two while the volume's pods are stopped. A claim of a CloudNativePG cluster restores the whole database. Asks for confirmation before replacing data, and deletes the old data last. Run the command again to resume after an interruption.",
  },
  parameters: {
    flags: {
      from: {
        kind: "parsed",
        parse: String,
        brief:
          "A name from castle backup list, a file or s3://BUCKET/KEY (default: the newest with this volume)",
        placeholder: "BACKUP",
        optional: true,
      },
      as: {
        kind: "parsed",
        parse: String,
        brief: "Restore to this claim, which is created if it does not exist",
        placeholder: "[NAMESPACE/]CLAIM",
        optional: true,
      },
      class: {
        kind: "parsed",
        parse: String,
        brief: "Restore to a new volume of this storage class, and keep the former volume",
        placeholder: "CLASS",
        optional: true,
      },
      cancel: {
        kind: "boolean",
        brief: "Give up an interrupted restore, and keep the volume's current data",
        default: false,
        withNegated: false,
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
  loader: async () => (await import("./volumes-restore.run.ts")).runVolumeRestore,
});
