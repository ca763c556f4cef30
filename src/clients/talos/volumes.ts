import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";
import type { Secret } from "../../support/secret.ts";
import { isContainer } from "../../spec/driver.ts";
import { STORAGE_WWN } from "../../spec/identity.ts";
import { minorOf } from "../../spec/versions.ts";
import { buildEncryption } from "./disk-encryption.ts";

export const STORAGE_VOLUME = { kind: "UserVolumeConfig", name: "castle" };
/**
 * From this Talos on, a secure mount is noexec, so pods could not run programs or load plugins from their volumes. The
 * version before it knows the field too, so a node can still roll back.
 */
export const NOEXEC_MINOR = 14;

/**
 * Has Talos mount the data disk at /var/mnt/castle; for a container, the lab mounts it. The key is always the static one,
 * because the others are lost with the machine.
 */
export function buildStoragePatches(
  castle: Pick<Castle, "disks" | "talos" | "hypervisor">,
  node: CastleNode,
  diskKey: Secret | undefined,
): readonly MachinePatch[] {
  const { disks, talos } = castle;
  if (node.storage === undefined || isContainer(castle, node)) return [];
  return [
    {
      apiVersion: "v1alpha1",
      ...STORAGE_VOLUME,
      provisioning: {
        diskSelector: {
          match: `"/dev/disk/by-id/wwn-0x${STORAGE_WWN}" in disk.symlinks || disk.wwid == "naa.${STORAGE_WWN}"`,
        },
        minSize: "512MiB",
        grow: true,
      },
      filesystem: { type: "xfs" },
      ...(minorOf(talos.version) >= NOEXEC_MINOR && { mount: { secure: false } }),
      ...(disks?.encryption && { encryption: buildEncryption({ key: "static" }, diskKey) }),
    },
  ];
}
