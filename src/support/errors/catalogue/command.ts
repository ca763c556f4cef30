import type { CatalogueEntry } from "../exit-code.ts";

/** Usage, castle.yaml, secrets, and the programs that castle downloads. */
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

  "spec/not-found": { exit: 2, meaning: "The configuration file does not exist." },
  "spec/invalid": { exit: 2, meaning: "The configuration has errors, each listed with its location." },
  "spec/not-editable": {
    exit: 1,
    meaning: "castle.yaml uses syntax that castle cannot edit.",
  },
  "spec/changed": { exit: 1, meaning: "castle.yaml was modified while the command was running." },
  "spec/exists": { exit: 1, meaning: "The file that castle init would write already exists." },

  "secrets/identity": { exit: 1, meaning: "The age identity that decrypts the secrets cannot be used." },
  "secrets/unreadable": {
    exit: 1,
    meaning: "The secrets cannot be decrypted with this identity, or an entry is damaged.",
  },
  "secrets/credentials": { exit: 1, meaning: "The secret store's credentials are not set." },
  "secrets/refused": { exit: 1, meaning: "The secret store rejected the request." },
  "secrets/unreachable": {
    exit: 4,
    meaning: "The secret store is unreachable or temporarily unavailable.",
  },
  "secrets/missing": {
    exit: 1,
    meaning: "The cluster's secrets are on this machine, but not in the secret store.",
  },
  "secrets/outdated": {
    exit: 1,
    meaning: "A key or value was replaced, and this computer's secret store has the old one.",
  },
  "secrets/not-durable": { exit: 1, meaning: "A new key would exist only in this checkout or CI job." },
  "secrets/no-version": { exit: 1, meaning: "The history of the secret store has no such version." },
  "secrets/no-value": { exit: 2, meaning: "A placeholder in castle.yaml has no value." },
  "secrets/invalid-value": {
    exit: 2,
    meaning: "The name, content or destination of a value cannot be used.",
  },
  "secrets/conflict": {
    exit: 1,
    meaning:
      "The secret store holds another cluster's secrets under this cluster's name, or two values for one entry.",
  },

  "parts/missing": { exit: 1, meaning: "A part that castle needs has not been downloaded or built." },
  "parts/unknown": { exit: 2, meaning: "There is no part with that name." },
  "parts/wrong-hash": { exit: 1, meaning: "A stored part has changed: its hash is wrong." },
  "parts/busy": { exit: 1, meaning: "Another process is building or importing parts." },
  "parts/tools-missing": { exit: 1, meaning: "Programs that a lab or a build needs are not installed." },
  "parts/disk-full": { exit: 1, meaning: "There is not enough disk space for the missing parts." },
  "parts/memory": { exit: 1, meaning: "This machine has too little memory for the lab." },
  "parts/build-failed": { exit: 1, meaning: "A part could not be built." },
  "parts/archive-invalid": { exit: 1, meaning: "A parts archive is damaged or was not created by castle." },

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
