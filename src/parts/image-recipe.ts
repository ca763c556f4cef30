import type { ImageRecipe } from "../clients/registry/recipe.ts";
import { talosComponents, versions } from "../support/versions.ts";
import type { LabReleases } from "./catalogue.ts";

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
