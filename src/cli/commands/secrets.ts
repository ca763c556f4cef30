import { buildCommand, buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../context.ts";
import { aliases, fileFlag, outputFlag } from "../flags.ts";

const listCommand = buildCommand({
  docs: {
    brief: "List the secret store, and the Secrets that castle created in the cluster",
    fullDescription:
      "Names and times, never values. Exit code 3 if a secret is not in the store yet: castle secrets sync.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./secrets.run.ts")).listSecrets,
});

const syncCommand = buildCommand({
  docs: {
    brief: "Write missing secrets to the secret store",
    fullDescription:
      "Writes secrets that were kept on this machine while the store did not answer, certificates that the cluster has renewed, and its external PersistentVolumes. If the store has lost everything of the castle, writes all that this machine has. Never overwrites secrets of another castle.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./secrets.run.ts")).syncSecrets,
});

export const secretsRoutes = buildRouteMap<string, CommandLine>({
  docs: { brief: "The castle's secrets: where they are kept, and since when" },
  routes: { list: listCommand, sync: syncCommand },
  defaultCommand: "list",
});
