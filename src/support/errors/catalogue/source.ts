import type { CatalogueEntry } from "../exit-code.ts";

/** The site's repository, before anything is built from it. */
export const sourceErrors = {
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
} as const satisfies Record<string, CatalogueEntry>;
