import { defineCommand } from "../define-command.ts";
import {
  clusterFlags,
  defaultFlag,
  dryRunFlag,
  type FlagValues,
  installToolsFlag,
  switchFlag,
  textFlag,
  yesFlag,
} from "../flags.ts";

const adoptFlags = {
  ...clusterFlags,
  ...dryRunFlag,
  ...installToolsFlag,
  talosconfig: textFlag("FILE", "The cluster's talosconfig; by default TALOSCONFIG or ~/.talos/config"),
  context: textFlag("NAME", "The context in that file; by default the current one"),
  node: textFlag("ADDRESS", "A control plane; by default the endpoints in that file"),
  endpoint: textFlag("URL", "The Proxmox API, such as pve1.lan; omit it if all machines are physical"),
  ca: textFlag("FILE", "The endpoint's certificate authority: a copy of /etc/pve/pve-root-ca.pem"),
  insecure: switchFlag("Do not verify the endpoint's certificate"),
  name: textFlag("NAME", "The cluster's name in castle; by default its name in Talos"),
} as const;

export type AdoptFlags = FlagValues<typeof adoptFlags>;

export const adoptCommand = defineCommand({
  brief: "Take over a running Talos cluster without restarting anything",
  fullDescription:
    "Reads the nodes and, with --endpoint and the token in PROXMOX_VE_API_TOKEN, their virtual machines. Writes a castle.yaml with patches that give every node the configuration that it runs, saves the cluster's secrets encrypted, and adds two tags to each VM. Never overwrites a file. Run it again to resume.",
  flags: adoptFlags,
  loader: async () => (await import("./adopt.run.ts")).adoptCluster,
});

const leaveFlags = {
  ...clusterFlags,
  ...dryRunFlag,
  ...yesFlag,
  to: defaultFlag("DIR", "Folder to write to", String, "handover"),
} as const;

export type LeaveFlags = FlagValues<typeof leaveFlags>;

export const leaveCommand = defineCommand({
  brief: "Hand over the cluster's secrets and configurations, and stop managing it",
  fullDescription:
    "Writes talosconfig, kubeconfig, the secrets bundle and every node's machine configuration to a folder with mode 0700, and removes castle's tags from the machines. The cluster keeps running unchanged. On a terminal, it asks first. castle adopt in the same folder undoes it.",
  flags: leaveFlags,
  loader: async () => (await import("./leave.run.ts")).leaveCluster,
});
