import { talosComponents, versions } from "../versions.ts";
import type { LabReleases } from "./catalogue.ts";
import type { DebianBase } from "./debian-base.ts";

/** An image that the lab's registry serves: its content and the names under which Talos pulls it. */
export interface ImageRecipe {
  /** Name of the part, and of the layout's folder. */
  readonly name: string;
  /** With the registry's host, as in the Talos and containerd's configuration. */
  readonly repository: string;
  readonly tags: readonly string[];
  /** Whether it is built on the Debian base (mount, iptables, cp) or from scratch. */
  readonly base: boolean;
  /** A custom first layer instead of the shared base. */
  readonly tree?: {
    readonly debian: DebianBase;
    /** Name of the part that is copied over Debian's files. Scripts at its top become executable. */
    readonly files?: string;
    /** Path → target. */
    readonly links: Readonly<Record<string, string>>;
  };
  /** Path in the image → name of the part that it is a copy of. */
  readonly programs: Readonly<Record<string, string>>;
  readonly entrypoint: readonly string[];
  readonly user?: string;
  readonly command?: readonly string[];
  readonly workingDirectory?: string;
  readonly environment?: Readonly<Record<string, string>>;
  /** Folders that any user may write to, besides /tmp; with or without a volume over them. */
  readonly folders?: readonly string[];
  /** Whether Mozilla's certificates are in it, without the Debian base. */
  readonly certificates?: boolean;
  /** Compressed in the registry: one machine pulls it, once, in the background. */
  readonly compressed?: boolean;
  /** Castle's own: there is no official image to pull. */
  readonly own?: boolean;
}

function program(repository: string, name: string, options: { tag: string; base: boolean }): ImageRecipe {
  const path = `/usr/local/bin/${name}`;
  return {
    name: `image-${name}`,
    repository,
    tags: [options.tag],
    base: options.base,
    programs: { [path]: name },
    entrypoint: [path],
  };
}

/** Names and tags are the Talos defaults, except that Kubernetes images use the cluster's version. */
export function imageRecipes({ talos, kubernetes }: LabReleases): readonly ImageRecipe[] {
  const { etcd, coredns, flannel } = talosComponents[talos];
  const plain = { tag: kubernetes, base: false };
  const based = { tag: kubernetes, base: true };
  return [
    program("registry.k8s.io/kube-apiserver", "kube-apiserver", plain),
    program("registry.k8s.io/kube-controller-manager", "kube-controller-manager", plain),
    program("registry.k8s.io/kube-scheduler", "kube-scheduler", plain),
    program("registry.k8s.io/kube-proxy", "kube-proxy", based),
    program("ghcr.io/siderolabs/kubelet", "kubelet", based),
    {
      ...program(etcd.repository, "etcd", { tag: etcd.tag, base: false }),
      programs: { "/usr/local/bin/etcd": "etcd", "/usr/local/bin/etcdctl": "etcdctl" },
    },
    {
      ...program("registry.k8s.io/coredns/coredns", "coredns", { tag: coredns, base: false }),
      programs: { "/coredns": "coredns" },
      entrypoint: ["/coredns"],
    },
    {
      ...program("ghcr.io/siderolabs/flannel", "flanneld", { tag: flannel.tag, base: true }),
      name: "image-flannel",
      programs: { "/opt/bin/flanneld": "flanneld" },
      entrypoint: ["/opt/bin/flanneld"],
    },
    {
      ...program("registry.k8s.io/pause", "pause", { tag: "3.10", base: false }),
      // containerd 2.1 pulls 3.10, 2.4 pulls 3.10.2.
      tags: ["3.10", "3.10.2"],
      programs: { "/pause": "pause" },
      entrypoint: ["/pause"],
      user: "65535:65535",
    },
    {
      ...program("castle.local/vip-warden", "vip-warden", { tag: versions.vipWarden, base: false }),
      own: true,
    },
  ];
}
