import type { CatalogueEntry } from "../exit-code.ts";

export const commandErrors = {
  "command/failed": { exit: 1, meaning: "An external program exited with an error." },
  "command/missing": { exit: 1, meaning: "An external program is not installed." },
  "command/disk-full": { exit: 1, meaning: "The disk is full, or your disk quota is exceeded." },
  "command/timed-out": { exit: 4, meaning: "An external program timed out." },
  "command/interrupted": {
    exit: 130,
    meaning: "The command was interrupted.",
  },
  "command/usage": { exit: 2, meaning: "The command line has an unknown command or flag." },
  "command/unexpected": { exit: 1, meaning: "An internal error occurred in castle." },
} as const satisfies Record<string, CatalogueEntry>;
