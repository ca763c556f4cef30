import type { CatalogueEntry } from "../exit-code.ts";

export const kubernetesErrors = {
  "kubernetes/conflict": {
    exit: 1,
    meaning: "A field that castle would write is owned by another field manager.",
  },
  "kubernetes/kubeconfig": { exit: 1, meaning: "A kubeconfig cannot be read." },
  "kubernetes/not-ready": { exit: 1, meaning: "An object in the cluster reports a failure." },
  "kubernetes/refused": { exit: 1, meaning: "The Kubernetes API does not accept the credentials." },
  "kubernetes/helm-failed": { exit: 1, meaning: "Helm cannot download or install the pod network's chart." },
  "kubernetes/rejected": { exit: 1, meaning: "The Kubernetes API does not accept an object." },
  "kubernetes/role-too-wide": {
    exit: 1,
    meaning: "The cluster would let a read-only kubeconfig write, or read Secrets.",
  },
  "kubernetes/timed-out": { exit: 4, meaning: "An object in the cluster did not become ready in time." },
  "kubernetes/unknown-kind": { exit: 1, meaning: "The cluster does not know this kind of object." },
  "kubernetes/unreachable": { exit: 4, meaning: "The Kubernetes API does not respond." },
} as const satisfies Record<string, CatalogueEntry>;
