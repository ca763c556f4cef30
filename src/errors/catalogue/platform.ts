import type { CatalogueEntry } from "../exit-code.ts";

export const platformErrors = {
  "platform/hand-edited": {
    exit: 3,
    meaning:
      "castle's generated folder in the GitOps repository was changed by hand, and nothing was written.",
  },
  "platform/apps-dropped": {
    exit: 3,
    meaning: "An edit of `gitops` would make Flux delete applications, and was not applied.",
  },
  "platform/stalled": {
    exit: 1,
    meaning:
      "Something in the cluster cannot go on by itself: a pod without its image or a node, a Service without an address.",
  },
  "platform/certificate-failed": {
    exit: 1,
    meaning: "The certificate authority did not issue a site's certificate.",
  },
  "platform/host-unreachable": {
    exit: 1,
    meaning: "A site's host does not lead to the castle's ingress.",
  },
  "platform/page-failed": { exit: 4, meaning: "A site was not served over HTTPS as it should be." },
  "platform/webhook-unknown": {
    exit: 2,
    meaning: "The spec leaves the address for alerts to the secret store, which has none.",
  },
  "platform/issuer-secret-unknown": {
    exit: 2,
    meaning:
      "An issuer of certificates needs a secret that neither the environment nor the secret store has.",
  },
  "platform/foreign-cert-manager": {
    exit: 2,
    meaning: "The cluster has a cert-manager that castle did not install, and nothing was written.",
  },
  "platform/override-left-over": {
    exit: 3,
    meaning:
      "An override changes a component that castle does not install any more, and nothing was written.",
  },
  "platform/not-installed": {
    exit: 1,
    meaning: "The castle has no platform: its spec has no gitops, or it is not up.",
  },
} as const satisfies Record<string, CatalogueEntry>;
