import { buildCommand } from "@stricli/core";
import {
  aliasesWithYes,
  yesFlag,
  aliases,
  dryRunFlag,
  type FlagValues,
  fileFlag,
  installToolsFlag,
  optionalText,
  outputFlag,
  switchFlag,
} from "../flags.ts";

const adoptFlags = {
  ...fileFlag,
  ...outputFlag,
  ...dryRunFlag,
  ...installToolsFlag,
  talosconfig: {
    ...optionalText,
    placeholder: "FILE",
    brief: "The cluster's talosconfig; by default TALOSCONFIG or ~/.talos/config",
  },
  context: {
    ...optionalText,
    placeholder: "NAME",
    brief: "The context in that file; by default the current one",
  },
  node: {
    ...optionalText,
    placeholder: "ADDRESS",
    brief: "A control plane; by default the endpoints in that file",
  },
  endpoint: {
    ...optionalText,
    placeholder: "URL",
    brief: "The Proxmox API, such as pve1.lan; omit it if all machines are physical",
  },
  ca: {
    ...optionalText,
    placeholder: "FILE",
    brief: "The endpoint's certificate authority: a copy of /etc/pve/pve-root-ca.pem",
  },
  insecure: switchFlag("Do not verify the endpoint's certificate"),
  name: {
    ...optionalText,
    placeholder: "NAME",
    brief: "The cluster's name in castle; by default its name in Talos",
  },
} as const;

export type AdoptFlags = FlagValues<typeof adoptFlags>;

export const adoptCommand = buildCommand({
  docs: {
    brief: "Take over a running Talos cluster without restarting anything",
    fullDescription:
      "Reads the nodes and, with --endpoint and the token in PROXMOX_VE_API_TOKEN, their virtual machines. Writes a castle.yaml with patches that give every node the configuration that it runs, saves the cluster's secrets encrypted, and adds two tags to each VM. Never overwrites a file. Run it again to resume.",
  },
  parameters: { flags: adoptFlags, aliases },
  loader: async () => (await import("./adopt.run.ts")).adoptCluster,
});

const leaveFlags = {
  ...fileFlag,
  ...outputFlag,
  ...dryRunFlag,
  ...yesFlag,
  to: {
    kind: "parsed",
    parse: String,
    brief: "Folder to write to",
    placeholder: "DIR",
    default: "handover",
  },
} as const;

export type LeaveFlags = FlagValues<typeof leaveFlags>;

export const leaveCommand = buildCommand({
  docs: {
    brief: "Hand over the cluster's secrets and configurations, and stop managing it",
    fullDescription:
      "Writes talosconfig, kubeconfig, the secrets bundle and every node's machine configuration to a folder with mode 0700, and removes castle's tags from the machines. The cluster keeps running unchanged. On a terminal, it asks first. castle adopt in the same folder undoes it.",
  },
  parameters: { flags: leaveFlags, aliases: aliasesWithYes },
  loader: async () => (await import("./leave.run.ts")).leaveCluster,
});
