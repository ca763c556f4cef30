import type { CatalogueEntry } from "../exit-code.ts";

export const lanErrors = {
  "lan/name-invalid": {
    exit: 2,
    meaning: "The name of a lab, a bridge or a folder cannot be used for a network namespace.",
  },
  "lan/kernel-feature-missing": {
    exit: 1,
    meaning: "A kernel feature that the lab needs is missing and could not be loaded.",
  },
  "lan/agent-unreachable": { exit: 4, meaning: "The agent inside the lab's LAN does not respond." },
  "lan/unreachable": { exit: 4, meaning: "No machine on the lab's LAN accepted the connection." },
  "lan/service-failed": { exit: 1, meaning: "A service on the lab's LAN exited or never became ready." },
  "lan/image-broken": { exit: 1, meaning: "An OCI layout has a missing or corrupt blob." },
} as const satisfies Record<string, CatalogueEntry>;
