import type { Castle, CastleNode, DiskEncryption, MachinePatch } from "../spec/castle.ts";
import type { Secret } from "../support/secret.ts";
import type { NodeEnvironment } from "./node-environment.ts";
import { STORAGE_WWN } from "../spec/identity.ts";
import { listStorageNodes } from "../spec/workload-nodes.ts";
import { minorOf } from "../spec/versions.ts";

export const STORAGE_VOLUME = { kind: "UserVolumeConfig", name: "castle" };
/**
 * From this Talos on, a secure mount is noexec, so pods could not run programs or load plugins from their volumes. The
 * version before it knows the field too, so a node can still roll back.
 */
export const NOEXEC_MINOR = 14;

/**
 * The Talos documents for encrypted volumes; none in a lab, whose disks are folders.
 * @param diskKey the static key, where there is one
 */
export function buildVolumePatches(
  { disks }: Pick<Castle, "disks">,
  environment: NodeEnvironment,
  diskKey: Secret | undefined,
): readonly MachinePatch[] {
  const encryption = disks?.encryption;
  if (encryption === undefined || environment.mode === "container") return [];
  return ["EPHEMERAL", ...(encryption.state ? ["STATE"] : [])].map((name) => ({
    apiVersion: "v1alpha1",
    kind: "VolumeConfig",
    name,
    encryption: { provider: "luks2", keys: [{ slot: 0, ...key(encryption, diskKey) }] },
  }));
}

/**
 * Has Talos mount the data disk at /var/mnt/castle; a lab mounts it itself. The key is always the static one, because the
 * others depend on the machine's UUID.
 */
export function buildStoragePatches(
  { disks, talos }: Pick<Castle, "disks" | "talos">,
  { storage }: CastleNode,
  { mode }: NodeEnvironment,
  diskKey: Secret | undefined,
): readonly MachinePatch[] {
  if (storage === undefined || mode === "container") return [];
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
      ...(disks?.encryption && {
        encryption: { provider: "luks2", keys: [{ slot: 0, ...key({ key: "static" }, diskKey) }] },
      }),
    },
  ];
}

/** Whether these nodes' disks are opened by a key that the secret store keeps. */
export function needsDiskKey(castle: Pick<Castle, "disks" | "nodes">, { mode }: NodeEnvironment): boolean {
  const encryption = castle.disks?.encryption;
  if (mode !== "metal" || encryption === undefined) return false;
  return encryption.key === "static" || listStorageNodes(castle).length > 0;
}

function key({ key }: Pick<DiskEncryption, "key">, diskKey: Secret | undefined): MachinePatch {
  if (typeof key === "object") return { kms: { endpoint: key.kms } };
  switch (key) {
    case "static":
      if (diskKey === undefined) throw new Error("disk encryption requires a static key, but none exists");
      return { static: { passphrase: diskKey.reveal() } };
    case "nodeID":
      return { nodeID: {} };
    case "tpm":
      return { tpm: {} };
    default:
      return key satisfies never;
  }
}
