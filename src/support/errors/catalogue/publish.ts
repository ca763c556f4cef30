import type { CatalogueEntry } from "../exit-code.ts";

/** Errors while delivering a release: registry, GitOps repository, rollout and verification. */
export const publishErrors = {
  "publish/no-site": {
    exit: 2,
    meaning: "The site is not in castle.yaml, or there are several sites and none was specified.",
  },
  "publish/ancestor": { exit: 10, meaning: "The commit is an ancestor of the live release." },
  "publish/diverged": { exit: 10, meaning: "The live release is not contained in the commit." },
  "publish/flux": {
    exit: 10,
    meaning: "Flux does not sync the GitOps repository, is suspended, or reports a failure.",
  },
  "publish/unknown-release": {
    exit: 10,
    meaning: "The release is not in the GitOps repository's history.",
  },
  "publish/tag-taken": {
    exit: 30,
    meaning:
      "The release's tag holds an image that castle did not build from this commit, or was overwritten.",
  },
  "publish/digest-changed": {
    exit: 30,
    meaning: "The image in the registry differs from the one recorded in the GitOps repository.",
  },
  "publish/static-tag": { exit: 40, meaning: "A manifest references the image by a mutable tag." },
  "publish/superseded": { exit: 50, meaning: "Another release was committed after this one." },
  "publish/rollout": { exit: 50, meaning: "The rollout failed." },
  "publish/unverified": {
    exit: 50,
    meaning: "The release is committed, but the cluster could not be queried to verify it.",
  },
  "publish/no-answer": {
    exit: 60,
    meaning: "Every pod serves the release, but the site's own address does not respond.",
  },
  "publish/wrong-bytes": {
    exit: 60,
    meaning: "The content served by a pod or the site's address differs from the release.",
  },
} as const satisfies Record<string, CatalogueEntry>;
