import { buildCommand } from "@stricli/core";
import { aliases, dryRunFlag, fileFlag, outputFlag } from "../../flags.ts";

export const labLoadCommand = buildCommand({
  docs: {
    brief: "Load images from an OCI or docker save archive",
    fullDescription:
      "Pods can then use the images under the names in the archive, even without internet access. The images stay until the lab is removed. The archive may be compressed with gzip.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [{ parse: String, brief: "The archive, or - for standard input", placeholder: "FILE" }],
    },
    flags: {
      ...fileFlag,
      ...outputFlag,
      ...dryRunFlag,
      as: {
        kind: "parsed",
        parse: String,
        brief: "Load the archive's only image under this name",
        placeholder: "IMAGE",
        optional: true,
      },
    },
    aliases,
  },
  loader: async () => (await import("./load.run.ts")).runLoad,
});
