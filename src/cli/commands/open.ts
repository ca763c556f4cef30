import { defineCommand } from "../define-command.ts";
import { clusterFlags, type FlagValues, optionalArgument, switchFlag } from "../flags.ts";

const openFlags = { ...clusterFlags, browser: switchFlag("Also open it in the default browser") } as const;

export type OpenFlags = FlagValues<typeof openFlags>;

export const openCommand = defineCommand({
  brief: "Print the URL of a site or an application",
  fullDescription:
    "On Proxmox, prints the regular URL. In a lab, prints http://NAME.localhost:PORT/, which browsers on this machine resolve without /etc/hosts; castle proxies the requests and verifies the certificate. For grafana, forwards a port on 127.0.0.1 until you press Ctrl-C.",
  positional: [
    optionalArgument(
      "NAME",
      "A site, grafana, or an application by its name, NAMESPACE/NAME or host; optional if there is only one site",
    ),
  ],
  flags: openFlags,
  loader: async () => (await import("./open.run.ts")).openSite,
});
