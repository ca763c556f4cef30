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

const nameParameter = { brief: "The name in the placeholder", placeholder: "NAME", parse: String };

const setCommand = buildCommand({
  docs: {
    brief: "Store the value of a placeholder in castle.yaml",
    fullDescription: `Reads the value of \${NAME} and \${secret:NAME} from standard input, and replaces the stored one. A single line loses its line break. Run castle up to apply it.`,
  },
  parameters: {
    positional: { kind: "tuple", parameters: [nameParameter] },
    flags: { ...fileFlag, ...outputFlag },
    aliases,
  },
  loader: async () => (await import("./secrets-values.run.ts")).setValue,
});

const getCommand = buildCommand({
  docs: {
    brief: "Write the value of a placeholder to a new file",
    fullDescription: "Only you can read the file. Edit it, store it with castle secrets set, and delete it.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [nameParameter, { brief: "The file to create", placeholder: "DESTINATION", parse: String }],
    },
    flags: { ...fileFlag, ...outputFlag },
    aliases,
  },
  loader: async () => (await import("./secrets-values.run.ts")).getValue,
});

export const secretsRoutes = buildRouteMap<string, CommandLine>({
  docs: { brief: "List and sync secrets, and set the values of placeholders" },
  routes: { list: listCommand, sync: syncCommand, set: setCommand, get: getCommand },
  defaultCommand: "list",
});
