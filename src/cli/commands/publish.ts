import { buildCommand } from "@stricli/core";
import {
  aliases,
  fileFlag,
  insecureRegistryFlag,
  outputFlag,
  sitePositional,
  switchFlag,
  timeoutFlag,
} from "../flags.ts";

const targetFlags = {
  ...fileFlag,
  ...outputFlag,
  ...timeoutFlag,
  ...insecureRegistryFlag,
} as const;

export const publishCommand = buildCommand({
  docs: {
    brief: "Publish a site from its commit, and prove it in every pod",
    fullDescription:
      "Builds the commit of the site's repository, pushes the image under its own tag, commits the tag to the GitOps repository, and waits until every pod and the site's address serve the new content. After an interruption, run it again to continue. The file is a castle.yaml, or one with only gitops and sites; then KUBECONFIG names the cluster, and without it nothing is proved. Exit codes: 0 live, 10 the source or Flux is not ready, 20 the build failed, 30 the registry, 40 the GitOps repository, 50 the rollout, 60 the proof; --plan ends with 3 if anything would change.",
  },
  parameters: {
    positional: { kind: "tuple", parameters: [sitePositional] },
    flags: {
      ...targetFlags,
      plan: switchFlag("Build the site and compare it with the live release, and change nothing"),
      resume: switchFlag("Only prove the release that the GitOps repository names"),
      lock: switchFlag("Only pin the base image and Hugo in the site's castle.lock"),
      dockerfile: switchFlag("Only write a Dockerfile and .dockerignore that make the same image"),
      autoRollback: switchFlag("If the rollout fails, commit the previous release again"),
      allowFewerPages: switchFlag("Accept a site that loses half of its pages or more"),
    },
    aliases,
  },
  loader: async () => (await import("./publish.run.ts")).publish,
});

export const rollbackCommand = buildCommand({
  docs: {
    brief: "Go back to an earlier release of a site, without building anything",
    fullDescription:
      "Commits an earlier release to the GitOps repository and proves it like castle publish. The image must still be the one that the repository's history names. Without COMMIT: the release before the live one. Exit codes are those of castle publish.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [
        sitePositional,
        {
          brief: "First digits of the site's commit",
          placeholder: "COMMIT",
          parse: String,
          optional: true,
        },
      ],
    },
    flags: targetFlags,
    aliases,
  },
  loader: async () => (await import("./publish.run.ts")).rollBack,
});

export const releasesCommand = buildCommand({
  docs: {
    brief: "Show a site's releases: commit, digest, time, live or not",
    fullDescription:
      "Reads the GitOps repository's history and the registry: which release is live, which ones a rollback can restore, and which images were overwritten or deleted.",
  },
  parameters: {
    positional: { kind: "tuple", parameters: [sitePositional] },
    flags: targetFlags,
    aliases,
  },
  loader: async () => (await import("./publish.run.ts")).showReleases,
});
