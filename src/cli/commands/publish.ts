import { defineCommand } from "../define-command.ts";
import {
  clusterFlags,
  type FlagValues,
  insecureRegistryFlag,
  optionalArgument,
  sitePositional,
  switchFlag,
  textFlag,
  timeoutFlag,
} from "../flags.ts";

const targetFlags = { ...clusterFlags, ...timeoutFlag, ...insecureRegistryFlag } as const;

export type TargetFlags = FlagValues<typeof targetFlags>;

const publishFlags = {
  ...targetFlags,
  dryRun: switchFlag("Only build the site and compare it with the live release"),
  resume: switchFlag("Only verify the release in the GitOps repository"),
  lock: switchFlag("Only pin the base image, the build and Hugo in the site's castle.lock"),
  pages: textFlag("FOLDER", "With --lock: publish this folder of the site without a build"),
  pushOnly: switchFlag("Only build and push the image, with a tag that Flux's image automation can sort"),
  dockerfile: switchFlag("Only write a Dockerfile and .dockerignore for the site"),
  autoRollback: switchFlag("If the rollout fails, roll back to the previous release"),
  allowFewerPages: switchFlag("Allow a release that removes half of the pages or more"),
} as const;

export type PublishFlags = FlagValues<typeof publishFlags>;

export const publishCommand = defineCommand({
  brief: "Publish a site from its commit and verify it in every pod",
  fullDescription:
    "Builds the site's current commit, pushes the image with a unique tag, commits the tag to the GitOps repository, and waits until every pod and the site's URL serve the new content. After an interruption, run it again to continue.\n\nInstead of a castle.yaml, you can use a file with only gitops and sites. In that case KUBECONFIG selects the cluster; if it is not set, the release is not verified.\n\nExit codes show the phase that failed: 10 source or Flux, 20 build, 30 registry, 40 GitOps repository, 50 rollout, 60 verification. --dry-run exits with 3 if anything would change.",
  positional: [sitePositional],
  flags: publishFlags,
  loader: async () => (await import("./publish.run.ts")).publish,
});

export const rollbackCommand = defineCommand({
  brief: "Roll a site back to an earlier release",
  fullDescription:
    "Commits an earlier release to the GitOps repository and verifies it. Nothing is built; the image must still match the digest in the repository's history. COMMIT defaults to the previous release, even if another pipeline deployed it. Exit codes are the same as for castle publish.",
  positional: [
    sitePositional,
    optionalArgument("COMMIT", "Hash of the site's commit, a prefix of it, or the image's tag"),
  ],
  flags: targetFlags,
  loader: async () => (await import("./publish.run.ts")).rollBack,
});

export const releasesCommand = defineCommand({
  brief: "List a site's releases",
  fullDescription:
    "Reads the GitOps repository's history and the registry to show which release is live, which ones a rollback can restore, and which images were overwritten or deleted.",
  positional: [sitePositional],
  flags: targetFlags,
  loader: async () => (await import("./publish.run.ts")).showReleases,
});
