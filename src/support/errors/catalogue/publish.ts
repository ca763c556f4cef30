import type { CatalogueEntry } from "../exit-code.ts";

/** Publishing a site, and image registries. */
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

  "source/not-a-repository": {
    exit: 10,
    meaning: "A site's folder is not the work tree of a Git repository.",
  },
  "source/dirty": { exit: 10, meaning: "The site's work tree has uncommitted changes." },
  "source/operation-under-way": {
    exit: 10,
    meaning: "A merge, rebase or other Git operation is in progress in the site's repository.",
  },
  "source/no-commit": { exit: 10, meaning: "The site's repository has no commits yet." },
  "source/detached": { exit: 10, meaning: "The site's work tree has a detached HEAD." },
  "source/no-upstream": { exit: 10, meaning: "The site's branch has no upstream branch." },
  "source/unpushed": { exit: 10, meaning: "The commit to publish is not on the site's remote." },
  "source/remote": {
    exit: 10,
    meaning: "castle could not check whether the site's remote has the commit.",
  },
  "source/shallow": { exit: 10, meaning: "The site's repository is a shallow clone." },
  "source/submodule-missing": { exit: 10, meaning: "A submodule's commit is missing." },
  "source/lfs-missing": { exit: 10, meaning: "The content of a Git LFS file is missing." },
  "source/failed": { exit: 10, meaning: "Git failed on the site's repository for an unknown reason." },
  "source/lock-missing": { exit: 10, meaning: "The commit has no castle.lock." },
  "source/lock-invalid": { exit: 10, meaning: "The commit's castle.lock has errors." },
  "source/lock-layout": {
    exit: 10,
    meaning: "castle.lock was written by a castle version with a different image layout.",
  },

  "build/hugo-missing": { exit: 20, meaning: "The Hugo version in castle.lock is not installed." },
  "build/failed": { exit: 20, meaning: "The site's build command failed." },
  "build/timed-out": { exit: 20, meaning: "The site's build command timed out." },
  "build/no-pages": { exit: 20, meaning: "The build produced no pages." },
  "build/pages-halved": {
    exit: 20,
    meaning: "The release has at most half as many pages as the live site.",
  },
  "build/base-url": {
    exit: 20,
    meaning: "The site's pages link to a different address than the one it is served from.",
  },
  "build/unpublished-page": { exit: 20, meaning: "The output contains a draft, future or expired page." },
  "build/secret": { exit: 20, meaning: "A file that would be published contains a secret." },
  "build/hidden-file": { exit: 20, meaning: "A page has a hidden file name, so it would not be served." },
  "build/unsafe-file": {
    exit: 20,
    meaning: "The output contains a symlink that points outside the site, a device or a setuid file.",
  },
  "build/case-collision": {
    exit: 20,
    meaning: "Two file names in the output differ only in case.",
  },
  "build/machine-path": {
    exit: 20,
    meaning: "The output contains a local path, so it would differ on other machines.",
  },
  "build/dockerfile-exists": {
    exit: 20,
    meaning: "A Dockerfile or .dockerignore that castle did not create already exists.",
  },
  "build/base": { exit: 20, meaning: "The base image is not supported." },

  "image/changed-while-read": { exit: 1, meaning: "A file changed while it was being archived." },
  "image/unsupported-file": {
    exit: 1,
    meaning: "A folder to be archived contains a device, socket or pipe.",
  },
  "image/layout-broken": {
    exit: 1,
    meaning: "An image on disk is incomplete or its content has the wrong hash.",
  },
  "image/archive-invalid": {
    exit: 2,
    meaning: "An image archive is damaged or too large, or the lab cannot use an image in it.",
  },
  "image/reference-invalid": { exit: 2, meaning: "An image reference is not registry/repository:tag." },
  "image/registry-unreachable": { exit: 4, meaning: "An image registry does not respond." },
  "image/registry-refused": { exit: 1, meaning: "An image registry returned an error." },
  "image/registry-busy": {
    exit: 4,
    meaning: "An image registry is overloaded or keeps returning server errors.",
  },
  "image/credentials": {
    exit: 1,
    meaning: "A registry credentials file or credential helper is broken.",
  },
  "image/not-found": { exit: 1, meaning: "The registry does not have that image." },
  "image/digest-mismatch": {
    exit: 1,
    meaning: "A registry sent content with the wrong hash.",
  },
} as const satisfies Record<string, CatalogueEntry>;
