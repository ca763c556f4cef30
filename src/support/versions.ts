/** The component versions of a Talos release, from its `constants` package. */
interface TalosComponents {
  /** The Kubernetes release that it shipped with. `parts/kubernetes` pins its etcd with that release. */
  readonly kubernetes: KubernetesRelease;
  readonly etcd: TaggedProgram & { readonly repository: string };
  readonly flannel: TaggedProgram;
  readonly coredns: string;
  /** The tag of the sandbox image that the containerd of the official Talos image requests. */
  readonly sandbox: string;
  /** From the nearest release, since all use the same containerd configuration. */
  readonly containerd: "v2.1.5" | "v2.3.5";
  /** The version in its container configurations. */
  readonly runtimeSpec: "1.2.1" | "1.3.0";
}

interface TaggedProgram {
  /** The image tag that Talos requests. */
  readonly tag: string;
  /** The version in the lab's image: the next patch release if the exact one is not available as a Go module. */
  readonly version: string;
}

/** The releases of Kubernetes that a lab can be built with, oldest first. */
export const kubernetesReleases = ["v1.34.4", "v1.35.12", "v1.36.8", "v1.37.3"] as const;
export type KubernetesRelease = (typeof kubernetesReleases)[number];

/** The releases of Talos that a lab can be built with, oldest first. */
export const talosComponents = {
  "v1.11.5": {
    kubernetes: "v1.34.4",
    etcd: { repository: "gcr.io/etcd-development/etcd", tag: "v3.6.5", version: "v3.6.5" },
    flannel: { tag: "v0.27.4", version: "v0.27.4" },
    coredns: "v1.12.4",
    sandbox: "3.10",
    containerd: "v2.1.5",
    runtimeSpec: "1.2.1",
  },
  "v1.12.6": {
    kubernetes: "v1.35.12",
    etcd: { repository: "registry.k8s.io/etcd", tag: "v3.6.8", version: "v3.6.8" },
    flannel: { tag: "v0.27.4", version: "v0.27.4" },
    coredns: "v1.13.2",
    sandbox: "3.10",
    containerd: "v2.1.5",
    runtimeSpec: "1.2.1",
  },
  "v1.13.9": {
    kubernetes: "v1.36.8",
    etcd: { repository: "registry.k8s.io/etcd", tag: "v3.6.12", version: "v3.6.14" },
    flannel: { tag: "0.28.8", version: "v0.28.9" },
    coredns: "v1.14.6",
    sandbox: "3.10.1",
    containerd: "v2.3.5",
    runtimeSpec: "1.3.0",
  },
  "v1.14.1": {
    kubernetes: "v1.37.3",
    etcd: { repository: "registry.k8s.io/etcd", tag: "3.7.1", version: "v3.7.1" },
    flannel: { tag: "0.28.9", version: "v0.28.9" },
    coredns: "v1.14.7",
    sandbox: "3.10.2",
    containerd: "v2.3.5",
    runtimeSpec: "1.3.0",
  },
} as const satisfies Readonly<Record<string, TalosComponents>>;
export type TalosRelease = keyof typeof talosComponents;

/**
 * All other versions that castle builds, installs or uses by default. They must match the go.mod files in `parts/`.
 * Platform components have their versions in their descriptors.
 */
export const versions = {
  talos: "v1.14.1",
  kubernetes: "v1.37.3",
  runc: "v1.5.2",
  cni: "v1.9.1",
  registry: "v3.0.0",
  proxmoxProvider: "v0.111.1",
  openTofu: "v1.11.5",
  vipWarden: "v1",
  pause: "1",
  cilium: "v1.20.5",
  helm: "v4.2.4",
  restic: "v0.18.1",
  localPathProvisioner: "v0.0.37",
  nodeImage: "24.13.0-alpine",

  pebble: "v2.10.0",
  /** Newer versions require Go 1.27. */
  hugo: "v0.165.0",
} as const;
