import type { CatalogueEntry } from "../exit-code.ts";

export const appErrors = {
  "app/edited": {
    exit: 1,
    meaning: "An application's folder has files that castle did not write in this form.",
  },
  "app/failed": { exit: 1, meaning: "An application, its certificate or its removal has failed." },
  "app/not-enabled": { exit: 1, meaning: "The cluster is not set up to deploy or serve this application." },
  "app/not-found": { exit: 2, meaning: "The GitOps repository has no folder for this application." },
  "app/plain-secret": { exit: 2, meaning: "A values file seems to contain a password." },
  "app/taken": { exit: 1, meaning: "Something else uses the application's name, host or namespace." },
  "app/timed-out": { exit: 4, meaning: "An application was not ready, or not removed, in time." },
  "app/values": { exit: 2, meaning: "A values file cannot be used." },
} as const satisfies Record<string, CatalogueEntry>;
