import type { CatalogueEntry } from "../exit-code.ts";

export const secretsErrors = {
  "secrets/identity": { exit: 1, meaning: "The age identity that decrypts the secrets cannot be used." },
  "secrets/unreadable": { exit: 1, meaning: "The secrets cannot be decrypted with this identity." },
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
} as const satisfies Record<string, CatalogueEntry>;
