/** Where each storage node, and its mover, has the data disk. */
export const DISK_PATH = "/var/mnt/castle";

/** A folder on the node's system disk, which a wipe empties. Its mover has it at the same path. */
export const NODE_STATE_PATH = "/var/lib/kubelet/castle-storage";

/**
 * A file that exists once `castle up` has created a PersistentVolume for all data in this etcd. It is not in etcd, so no
 * backup brings it back.
 * @param etcd the UID of the namespace kube-system, which an empty etcd gets anew
 */
export function adoptedMarker(etcd: string): string {
  return `${NODE_STATE_PATH}/adopted-${etcd}`;
}

/** The same marker of 4bc0a5a5, which lacks the UID. `castle up` replaces it. */
export const FORMER_ADOPTED_MARKER = `${NODE_STATE_PATH}/adopted`;
