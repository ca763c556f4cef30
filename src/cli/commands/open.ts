import { buildCommand } from "@stricli/core";
import { aliases, fileFlag, type FlagValues, outputFlag, switchFlag } from "../flags.ts";

const openFlags = {
  ...fileFlag,
  ...outputFlag,
  browser: switchFlag("Also open it in the default browser"),
} as const;

export type OpenFlags = FlagValues<typeof openFlags>;

export const openCommand = buildCommand({
  docs: {
    brief: "Print the URL of a site or an application",
    fullDescription:
      "On Proxmox, prints the regular URL. In a lab, prints http://NAME.localhost:PORT/, which browsers on this machine resolve without /etc/hosts; castle proxies the requests and verifies the certificate. For grafana, forwards a port on 127.0.0.1 until you press Ctrl-C.",
  },
  parameters: {
    flags: openFlags,
    aliases,
    positional: {
      kind: "tuple",
      parameters: [
        {
          parse: String,
          brief:
            "A site, grafana, or an application by its name, NAMESPACE/NAME or host; optional if there is only one site",
          placeholder: "NAME",
          optional: true,
        },
      ],
    },
  },
  loader: async () => (await import("./open.run.ts")).openSite,
});
