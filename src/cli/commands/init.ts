import { JOB_RECEIVERS } from "../../spec/receivers.ts";
import { defineCommand } from "../define-command.ts";
import { clusterFlags, type FlagValues, switchFlag, textFlag } from "../flags.ts";

export const endpointFlags = {
  endpoint: textFlag("URL", "The Proxmox API to read, such as pve1.lan or https://pve1.lan:8006"),
  ca: textFlag("FILE", "The endpoint's certificate authority: a copy of /etc/pve/pve-root-ca.pem"),
  insecure: switchFlag("Do not verify the endpoint's certificate"),
  bridge: textFlag("NAME", "The nodes' bridge; by default the one with the hosts' gateway"),
  gateway: textFlag(
    "ADDRESS/PREFIX",
    "The nodes' gateway and network, such as 192.168.1.1/24; by default those of the bridge",
  ),
} as const;

const initFlags = {
  ...clusterFlags,
  name: { kind: "parsed", parse: String, brief: "The cluster's name", default: "fortress" },
  proxmox: switchFlag("Target Proxmox hosts instead of the lab"),
  ...endpointFlags,
  backupTo: textFlag(
    "PLACE",
    "Where backups go: a folder, or with a nightly schedule s3://BUCKET/PREFIX or sftp://USER@HOST/PATH",
  ),
  notify: {
    kind: "enum",
    values: JOB_RECEIVERS,
    brief: "The service that is notified of a failed backup; castle secrets set stores its URL",
    optional: true,
  },
  yes: switchFlag("Ask no questions"),
} as const;

export type EndpointFlags = FlagValues<typeof endpointFlags>;
export type InitFlags = FlagValues<typeof initFlags>;

export const initCommand = defineCommand({
  brief: "Create a castle.yaml that describes your cluster",
  fullDescription:
    "Writes a commented castle.yaml for the local lab, or for Proxmox hosts with --proxmox. With --endpoint and the token in PROXMOX_VE_API_TOKEN, reads the hosts, storages and bridges, and writes a configuration that fits them. Never overwrites a file.\n\nOn a terminal, it asks where backups go and who is notified of a failure, and checks your copy of the age identity. With --yes or -o json, it uses only the flags.",
  flags: initFlags,
  loader: async () => (await import("./init.run.ts")).writeSpec,
});
