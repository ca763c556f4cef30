import type { CatalogueEntry } from "../exit-code.ts";

export const diffErrors = {
  "diff/no-repository": { exit: 2, meaning: "The current folder is not in a Git working tree." },
  "diff/no-base": { exit: 2, meaning: "There is no commit to compare with." },
  "diff/incomplete-clone": { exit: 2, meaning: "A shallow or partial clone lacks the base or its files." },
  "diff/conflicts": { exit: 2, meaning: "The working tree has unresolved merge conflicts." },
  "diff/too-large": { exit: 1, meaning: "The repository exceeds a size limit." },
  "diff/not-rehearsable": {
    exit: 2,
    meaning: "Flux does not apply the change to the cluster in the backup.",
  },
} as const satisfies Record<string, CatalogueEntry>;
