import { defineCommand, defineRoutes } from "../define-command.ts";
import {
  argument,
  clusterFlags,
  dryRunFlag,
  listFlag,
  optionalArgument,
  textFlag,
  yesFlag,
} from "../flags.ts";

const listCommand = defineCommand({
  brief: "List stored secrets and the Secrets castle created in the cluster",
  fullDescription:
    "Shows names and timestamps, never values. Exit code 3 if a secret is not in the store yet; run castle secrets sync to write it.",
  flags: clusterFlags,
  loader: async () => (await import("./secrets.run.ts")).showSecrets,
});

const syncCommand = defineCommand({
  brief: "Write missing secrets to the secret store",
  fullDescription:
    "Writes secrets that were saved on this machine while the store was unreachable, certificates that the cluster has renewed, and its external PersistentVolumes. If the store has lost all of the cluster's secrets, writes everything available on this machine. Never overwrites another cluster's secrets.",
  flags: { ...clusterFlags, drop: textFlag("NAME", "Discard this queued value, which Infisical rejects") },
  loader: async () => (await import("./secrets.run.ts")).runSync,
});

const nameParameter = argument("NAME", "The name in the placeholder");

const setCommand = defineCommand({
  brief: "Store the value of a placeholder in castle.yaml",
  fullDescription: `Reads the value of \${NAME} and \${secret:NAME} from standard input, and replaces the stored one. A single line loses its line break. Run castle up to apply it. Exit code 3 if Infisical has not accepted it, and it is queued.`,
  positional: [nameParameter],
  flags: clusterFlags,
  loader: async () => (await import("./secrets-values.run.ts")).runSet,
});

const getCommand = defineCommand({
  brief: "Write the value of a placeholder to a new file",
  fullDescription: "Only you can read the file. Edit it, store it with castle secrets set, and delete it.",
  positional: [nameParameter, argument("DESTINATION", "The file to create")],
  flags: clusterFlags,
  loader: async () => (await import("./secrets-values.run.ts")).runGet,
});

const historyFlags = {
  ...clusterFlags,
  from: textFlag("PLACE", "Another backup location to read: a folder, or an s3:// or sftp:// address"),
} as const;

const historyCommand = defineCommand({
  brief: "List the versions of the secret store",
  fullDescription:
    "Reads the history on this computer and in the backup location. Shows which entries each version changed, never values.",
  flags: historyFlags,
  loader: async () => (await import("./secrets-history.run.ts")).showHistory,
});

function parseChoice(text: string): readonly [string, number] {
  const [, name, number] = /^([^=]+)=([1-9])$/.exec(text) ?? [];
  if (name === undefined)
    throw new SyntaxError("specify the entry and the number of its value, such as MESH_KEY=2");
  return [name, Number(number)];
}

const recoverCommand = defineCommand({
  brief: "Fix a secret store that is outdated, missing, or has a merge conflict",
  fullDescription:
    "Merges by entry: both sides of Git's conflict markers, the history on this computer and in the backup location, and newer CAs in .castle. If an entry was changed in two places, it asks which value to use, and keeps a copy of the other.",
  positional: [optionalArgument("SOURCE", "Another copy of the file, or a version, to merge too")],
  flags: {
    ...historyFlags,
    ...dryRunFlag,
    keep: listFlag(
      "CHOICES",
      "The values to use for conflicts, as NAME=NUMBER, separated by commas; 1 is the oldest",
      parseChoice,
    ),
  },
  loader: async () => (await import("./secrets-history.run.ts")).runRecover,
});

const rollbackCommand = defineCommand({
  brief: "Give entries of the secret store their earlier values",
  fullDescription:
    "Stores them as a new version, and changes nothing in the cluster. Without names, it covers all entries of that version.",
  positional: {
    kind: "array",
    minimum: 1,
    parameter: argument(
      "VERSION",
      "A version from castle secrets history, optionally followed by names of entries",
    ),
  },
  flags: { ...historyFlags, ...yesFlag, ...dryRunFlag },
  loader: async () => (await import("./secrets-history.run.ts")).runRollback,
});

export const secretsRoutes = defineRoutes({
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
