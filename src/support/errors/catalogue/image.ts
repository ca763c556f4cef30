import type { CatalogueEntry } from "../exit-code.ts";

export const imageErrors = {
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
