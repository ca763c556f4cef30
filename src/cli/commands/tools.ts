import { buildCommand } from "@stricli/core";
import { fileFlag } from "../flags.ts";

const parameters = {
  flags: fileFlag,
  aliases: { f: "file" },
  positional: {
    kind: "array",
    parameter: { parse: String, brief: "Arguments of the program", placeholder: "ARG" },
  },
} as const;

export const kubectlCommand = buildCommand({
  docs: {
    brief: "Run kubectl against the castle: castle kubectl -- get nodes",
    fullDescription:
      "Runs kubectl with the castle's kubeconfig and the arguments after --, and ends with its exit code.",
  },
  parameters,
  loader: async () => (await import("./tools.run.ts")).runKubectl,
});

export const talosctlCommand = buildCommand({
  docs: {
    brief: "Run talosctl against the castle: castle talosctl -- get members",
    fullDescription:
      "Runs talosctl with the castle's talosconfig and the arguments after --, and ends with its exit code. Without -n, the first control plane is the target; node names of the spec work instead of addresses.",
  },
  parameters,
  loader: async () => (await import("./tools.run.ts")).runTalosctl,
});

export const resticCommand = buildCommand({
  docs: {
    brief: "Run restic on the backups of the volumes: castle volumes restic -- snapshots",
    fullDescription:
      "Runs restic with the repository and its key in the environment and the arguments after --, and ends with its exit code. Needs no cluster.",
  },
  parameters: {
    ...parameters,
    flags: {
      from: {
        kind: "parsed",
        parse: String,
        brief: "A folder or s3://BUCKET/PREFIX, instead of the spec's",
        placeholder: "PLACE",
        optional: true,
      },
      ...fileFlag,
    },
  },
  loader: async () => (await import("./volumes-restic.run.ts")).runRestic,
});
