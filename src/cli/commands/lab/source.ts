import { defineCommand } from "../../define-command.ts";
import { argument, clusterFlags, type FlagValues, sitePositional } from "../../flags.ts";

const sourceFlags = {
  ...clusterFlags,
  from: { kind: "parsed", ...argument("FOLDER", "Folder with the initial content of the repository") },
} as const;

export type SourceFlags = FlagValues<typeof sourceFlags>;

export const labSourceCommand = defineCommand({
  brief: "Create a site's repository on the lab's Git server",
  fullDescription:
    "Copies the folder to the site's source folder in castle.yaml, pins the base image and Hugo in castle.lock, commits, and pushes to SITE-src on the lab's Git server, with a login that the cluster does not have. Then use it like any repository: edit, commit, push, castle publish. An existing repository keeps its content; if the lab has lost it, it is pushed again.",
  positional: [sitePositional],
  flags: sourceFlags,
  loader: async () => (await import("./source.run.ts")).runSource,
});
