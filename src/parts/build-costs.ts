/**
 * What the parts cost that take more than a second, in processor seconds with empty caches and in the order of the
 * catalogue: what parts share is in the first of them. A build scales them by what its first parts took. The platform's
 * components have their costs in their descriptors.
 */
export const buildCosts: Readonly<Record<string, number>> = {
  "terraform-provider-proxmox": 105,
  machined: 570,
  talosctl: 60,
  containerd: 75,
  "cni-plugins": 3,
  "image-unpacker": 2,
  runc: 22,
  "kube-apiserver": 300,
  "kube-controller-manager": 180,
  "kube-scheduler": 20,
  kubelet: 47,
  "kube-proxy": 16,
  kubectl: 33,
  etcd: 12,
  etcdctl: 9,
  coredns: 17,
  flanneld: 13,
  registry: 31,
  "node-rootfs": 10,
  "image-base": 5,
  "node-images": 16,
  "cilium-agent": 850,
  "cilium-operator": 95,
  "cilium-cni": 4,
  "cilium-dbg": 22,
  "image-cilium": 15,
  helm: 200,
  restic: 35,
  "local-path-provisioner": 12,
  "nginx-base": 5,
  pebble: 7,
  hugo: 4,
};
