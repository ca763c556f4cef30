/**
 * Build costs of the parts that take more than a second, in CPU seconds with empty caches and in catalog order: shared
 * work counts toward the first part. A build scales them by the time its first parts took. Platform components have
 * their costs in their descriptors.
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
