import { buildCommand, buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../context.ts";
import {
  aliases,
  aliasesWithYes,
  dryRunFlag,
  fileFlag,
  optionalText,
  outputFlag,
  yesFlag,
} from "../flags.ts";

const listCommand = buildCommand({
  docs: {
    brief: "List stored secrets and the Secrets castle created in the cluster",
    fullDescription:
      "Shows names and timestamps, never values. Exit code 3 if a secret is not in the store yet; run castle secrets sync to write it.",
  },
  parameters: { flags: { ...fileFlag, ...outputFlag }, aliases },
  loader: async () => (await import("./secrets.run.ts")).showSecrets,
});

const syncCommand = buildCommand({
  docs: {
    brief: "Write missing secrets to the secret store",
    fullDescription:
      "Writes secrets that were saved on this machine while the store was unreachable, certificates that the cluster has renewed, and its external PersistentVolumes. If the store has lost all of the cluster's secrets, writes everything available on this machine. Never overwrites another cluster's secrets.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      drop: {
        ...optionalText,
        brief: "Discard this queued value, which Infisical rejects",
        placeholder: "NAME",
      },
    },
    aliases,
  },
  loader: async () => (await import("./secrets.run.ts")).runSync,
});

const nameParameter = { brief: "The name in the placeholder", placeholder: "NAME", parse: String };

const setCommand = buildCommand({
  docs: {
    brief: "Store the value of a placeholder in castle.yaml",
    fullDescription: `Reads the value of \${NAME} and \${secret:NAME} from standard input, and replaces the stored one. A single line loses its line break. Run castle up to apply it. Exit code 3 if Infisical has not accepted it, and it is queued.`,
  },
  parameters: {
    positional: { kind: "tuple", parameters: [nameParameter] },
    flags: { ...fileFlag, ...outputFlag },
    aliases,
  },
  loader: async () => (await import("./secrets-values.run.ts")).runSet,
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
  loader: async () => (await import("./secrets-values.run.ts")).runGet,
});

const historyFlags = {
  ...fileFlag,
  ...outputFlag,
  from: {
    ...optionalText,
    brief: "Another backup location to read: a folder, or s3://BUCKET/PREFIX",
    placeholder: "PLACE",
  },
} as const;

const historyCommand = buildCommand({
  docs: {
    brief: "List the versions of the secret store",
    fullDescription:
      "Reads the history on this computer and in the backup location. Shows which entries each version changed, never values.",
  },
  parameters: { flags: historyFlags, aliases },
  loader: async () => (await import("./secrets-history.run.ts")).showHistory,
});

function parseChoice(text: string): readonly [string, number] {
  const [, name, number] = /^([^=]+)=([1-9])$/.exec(text) ?? [];
  if (name === undefined)
    throw new SyntaxError("specify the entry and the number of its value, such as MESH_KEY=2");
  return [name, Number(number)];
}

const recoverCommand = buildCommand({
  docs: {
    brief: "Fix a secret store that is outdated, missing, or has a merge conflict",
    fullDescription:
      "Merges by entry: both sides of Git's conflict markers, the history on this computer and in the backup location, and newer CAs in .castle. If an entry was changed in two places, it asks which value to use, and keeps a copy of the other.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [
        {
          brief: "Another copy of the file, or a version, to merge too",
          placeholder: "SOURCE",
          parse: String,
          optional: true,
        },
      ],
    },
    flags: {
      ...historyFlags,
      ...dryRunFlag,
      keep: {
        kind: "parsed",
        parse: parseChoice,
        variadic: ",",
        brief: "The values to use for conflicts, as NAME=NUMBER, separated by commas; 1 is the oldest",
        placeholder: "CHOICES",
        optional: true,
      },
    },
    aliases,
  },
  loader: async () => (await import("./secrets-history.run.ts")).runRecover,
});

const rollbackCommand = buildCommand({
  docs: {
    brief: "Give entries of the secret store their earlier values",
    fullDescription:
      "Stores them as a new version, and changes nothing in the cluster. Without names, it covers all entries of that version.",
  },
  parameters: {
    positional: {
      kind: "array",
      minimum: 1,
      parameter: {
        brief: "A version from castle secrets history, optionally followed by names of entries",
        placeholder: "VERSION",
        parse: String,
      },
    },
    flags: { ...historyFlags, ...yesFlag, ...dryRunFlag },
    aliases: aliasesWithYes,
  },
  loader: async () => (await import("./secrets-history.run.ts")).runRollback,
});

export const secretsRoutes = buildRouteMap<string, CommandLine>({
  docs: { brief: "List, sync and recover secrets, and set the values of placeholders" },
  routes: {
    list: listCommand,
    sync: syncCommand,
    set: setCommand,
    get: getCommand,
    history: historyCommand,
    recover: recoverCommand,
    rollback: rollbackCommand,
  },
  defaultCommand: "list",
});
