const TALOS = ["run", "lock", "log", "system", "lib/(?:kubelet|containerd|docker|etcd|etcd\\.snapshot)"];
const POD_NETWORKS = ["lib/(?:cni|calico|cilium)"];
/** Their volumes are read through claims. */
const STORAGE_SYSTEMS = ["lib/(?:rook|linstor[^/]*)", "local/(?:mayastor|openebs/io-engine)"];

/** Matches the paths below /var that no application has files in. */
export const SYSTEM_FOLDER = new RegExp(
  `^/var/(?:${[...TALOS, ...POD_NETWORKS, ...STORAGE_SYSTEMS].join("|")})(?:/|$)`,
);
