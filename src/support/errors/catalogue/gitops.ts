import type { CatalogueEntry } from "../exit-code.ts";

export const gitopsErrors = {
  "gitops/foreign-flux": {
    exit: 1,
    meaning: "castle cannot work with your own Flux, or one of its objects has the name of castle's.",
  },
  "gitops/unreachable": { exit: 4, meaning: "The GitOps repository's server does not respond." },
  "gitops/untrusted": {
    exit: 1,
    meaning: "The Git server's certificate or SSH host key is not trusted.",
  },
  "gitops/credentials": { exit: 1, meaning: "The GitOps repository rejected the credentials." },
  "gitops/not-a-repository": {
    exit: 1,
    meaning: "The GitOps repository does not exist, or these credentials cannot access it.",
  },
  "gitops/remote-invalid": { exit: 2, meaning: "The GitOps repository's address or branch cannot be used." },
  "gitops/branch-missing": {
    exit: 1,
    meaning: "The GitOps repository has commits, but the configured branch does not exist.",
  },
  "gitops/declined": {
    exit: 1,
    meaning: "A branch protection rule or a hook on the Git server declined the push.",
  },
  "gitops/race": {
    exit: 1,
    meaning: "The push to the GitOps branch repeatedly conflicted with other pushes.",
  },
  "gitops/path-taken": {
    exit: 1,
    meaning: "The path for castle's folder in the GitOps repository is already in use.",
  },
  "gitops/image-missing": {
    exit: 1,
    meaning: "No manifest in the GitOps repository references the site's image.",
  },
  "gitops/image-ambiguous": {
    exit: 1,
    meaning: "The GitOps repository references the site's image in more than one place.",
  },
  "gitops/image-unwritable": {
    exit: 1,
    meaning: "The image reference is an alias, a template or another construct that castle cannot edit.",
  },
  "gitops/image-automated": {
    exit: 1,
    meaning: "Flux image automation manages the site's image reference and would undo a release.",
  },
  "gitops/failed": { exit: 1, meaning: "Git failed for an unknown reason." },
} as const satisfies Record<string, CatalogueEntry>;
