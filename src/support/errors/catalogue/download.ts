import type { CatalogueEntry } from "../exit-code.ts";

export const downloadErrors = {
  "download/unreachable": {
    exit: 4,
    meaning: "A download server is unreachable or returned an error.",
  },
  "download/not-found": {
    exit: 1,
    meaning: "A download server does not have the file, or denies access to it.",
  },
  "download/checksum-mismatch": { exit: 1, meaning: "A downloaded file has the wrong checksum." },
  "download/too-large": { exit: 1, meaning: "A download exceeds its size limit." },
  "download/invalid-url": { exit: 2, meaning: "The address of a mirror is not an HTTP or HTTPS URL." },
} as const satisfies Record<string, CatalogueEntry>;
