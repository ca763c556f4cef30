import type { CatalogueEntry } from "../exit-code.ts";

export const platformErrors = {
  "platform/hand-edited": {
    exit: 3,
    meaning:
      "castle's generated folder in the GitOps repository was changed by hand, and nothing was written.",
  },
  "platform/apps-dropped": {
    exit: 3,
    meaning: "A change to `gitops` would make Flux delete applications, and was not applied.",
  },
  "platform/stalled": {
    exit: 1,
    meaning:
      "An object is stuck, such as a pod that cannot pull its image or be scheduled, or a Service without an address.",
  },
  "platform/certificate-failed": {
    exit: 1,
    meaning: "The certificate authority did not issue a site's certificate.",
  },
  "platform/host-unreachable": {
    exit: 1,
    meaning: "A site's host name does not point to the cluster's ingress.",
  },
  "platform/page-failed": { exit: 4, meaning: "A site was not served correctly over HTTPS." },
  "platform/webhook-unknown": {
    exit: 2,
    meaning: "The alert webhook URL is in neither castle.yaml nor the secret store.",
  },
  "platform/no-receiver": { exit: 2, meaning: "castle.yaml notifies nobody, so there is no alert to test." },
  "platform/issuer-secret-unknown": {
    exit: 2,
    meaning: "A certificate issuer needs a secret that is in neither the environment nor the secret store.",
  },
  "platform/foreign-cert-manager": {
    exit: 2,
    meaning: "The cluster has a cert-manager that castle did not install, and nothing was written.",
  },
  "platform/override-left-over": {
    exit: 3,
    meaning: "An override changes a component that castle no longer installs. Nothing was written.",
  },
  "platform/not-installed": {
    exit: 1,
    meaning: "The platform is not installed: castle.yaml has no gitops section, or the cluster is not up.",
  },
} as const satisfies Record<string, CatalogueEntry>;
