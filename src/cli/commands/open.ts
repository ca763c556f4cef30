import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, outputFlag, switchFlag } from "../flags.ts";

export const openCommand = buildCommand({
  docs: {
    brief: "Print the URL of a site or an application for a browser on this machine",
    fullDescription:
      "For a rack it is its own address. For a lab it is http://NAME.localhost:PORT/, which browsers resolve without /etc/hosts; castle verifies its certificate on the way.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      browser: switchFlag("Also open it in the desktop's browser"),
    },
    aliases,
    positional: {
      kind: "tuple",
      parameters: [
        {
          parse: String,
          brief:
            "A site, or an application by its name, NAMESPACE/NAME or host; optional if there is only one site",
          placeholder: "NAME",
          optional: true,
        },
      ],
    },
  },
  loader: async () => (await import("./open.run.ts")).openSite,
});
