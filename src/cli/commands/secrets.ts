import { buildCommand, buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../context.ts";
import { aliases, fileFlag, outputFlag } from "../flags.ts";

const listCommand = buildCommand({
  docs: {
    brief: "List stored secrets and the Secrets castle created in the cluster",
    fullDescription:
      "Shows names and timestamps, never values. Exit code 3 if a secret is not in the store yet; run castle secrets sync to write it.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./secrets.run.ts")).listSecrets,
});

const syncCommand = buildCommand({
  docs: {
    brief: "Write missing secrets to the secret store",
    fullDescription:
      "Writes secrets that were saved on this machine while the store was unreachable, certificates that the cluster has renewed, and its external PersistentVolumes. If the store has lost all of the cluster's secrets, writes everything available on this machine. Never overwrites another cluster's secrets.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./secrets.run.ts")).syncSecrets,
});

export const secretsRoutes = buildRouteMap<string, CommandLine>({
  docs: { brief: "List secrets and sync them to the secret store" },
  routes: { list: listCommand, sync: syncCommand },
  defaultCommand: "list",
});
