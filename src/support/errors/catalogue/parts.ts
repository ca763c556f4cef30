import type { CatalogueEntry } from "../exit-code.ts";

export const partsErrors = {
  "parts/missing": { exit: 1, meaning: "A part that castle needs has not been downloaded or built." },
  "parts/unknown": { exit: 2, meaning: "There is no part with that name." },
  "parts/wrong-hash": { exit: 1, meaning: "A stored part has changed: its hash is wrong." },
  "parts/busy": { exit: 1, meaning: "Another process is building or importing parts." },
  "parts/tools-missing": { exit: 1, meaning: "Programs that a lab or a build needs are not installed." },
  "parts/disk-full": { exit: 1, meaning: "There is not enough disk space for the missing parts." },
  "parts/memory": { exit: 1, meaning: "This machine has too little memory for the lab." },
  "parts/build-failed": { exit: 1, meaning: "A part could not be built." },
  "parts/archive-invalid": { exit: 1, meaning: "A parts archive is damaged or was not created by castle." },
} as const satisfies Record<string, CatalogueEntry>;
