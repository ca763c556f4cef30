import type { CatalogueEntry } from "../exit-code.ts";

export const specErrors = {
  "spec/not-found": { exit: 2, meaning: "The configuration file does not exist." },
  "spec/invalid": { exit: 2, meaning: "The configuration has errors, each listed with its location." },
  "spec/not-editable": {
    exit: 1,
    meaning: "castle.yaml uses syntax that castle cannot edit.",
  },
  "spec/changed": { exit: 1, meaning: "castle.yaml was modified while the command was running." },
  "spec/exists": { exit: 1, meaning: "The file that castle init would write already exists." },
} as const satisfies Record<string, CatalogueEntry>;
