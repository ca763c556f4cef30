import type { CatalogueEntry } from "../exit-code.ts";

export const appErrors = {
  "app/edited": {
    exit: 1,
    meaning: "An application's folder has files that were added or edited outside castle.",
  },
  "app/failed": { exit: 1, meaning: "An application, its certificate or its removal has failed." },
  "app/not-enabled": { exit: 1, meaning: "The cluster is not set up to deploy or serve this application." },
  "app/not-found": { exit: 2, meaning: "The GitOps repository has no folder for this application." },
  "app/plain-secret": { exit: 2, meaning: "A values file seems to contain a password." },
  "app/taken": { exit: 1, meaning: "The application's name, host or namespace is already in use." },
  "app/timed-out": {
    exit: 4,
    meaning: "Timed out waiting for an application to become ready or be removed.",
  },
  "app/values": { exit: 2, meaning: "A values file cannot be used." },
} as const satisfies Record<string, CatalogueEntry>;
