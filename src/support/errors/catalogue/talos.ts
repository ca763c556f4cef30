import type { CatalogueEntry } from "../exit-code.ts";

export const talosErrors = {
  "talos/unreachable": { exit: 4, meaning: "A node does not respond on its machine API." },
  "talos/refused": {
    exit: 1,
    meaning: "Authentication with a node failed: it has different secrets, or none yet.",
  },
  "talos/secrets-outdated": {
    exit: 1,
    meaning: "A CA was rotated, and this computer's secret store does not have the new one.",
  },
  "talos/not-ready": {
    exit: 4,
    meaning: "A node is not ready for this request, for example because a service is still starting.",
  },
  "talos/not-in-maintenance": {
    exit: 1,
    meaning: "A node that should be in maintenance mode is already configured.",
  },
  "talos/config-rejected": { exit: 1, meaning: "A node rejected its machine configuration." },
  "talos/not-found": { exit: 1, meaning: "A node does not have the requested file, service or resource." },
  "talos/unsupported": { exit: 1, meaning: "A node does not support this call in its current mode or role." },
  "talos/call-failed": { exit: 1, meaning: "A node's machine API returned an error." },
  "talos/malformed": { exit: 1, meaning: "A Talos response or file has an unexpected format." },
  "talos/render-failed": { exit: 1, meaning: "talosctl could not generate the machine configurations." },
} as const satisfies Record<string, CatalogueEntry>;
