import type { Castle, CastleNode, DiskEncryption, MachinePatch } from "../spec/castle.ts";
import type { Secret } from "../support/secret.ts";
import { getAt, omitAt } from "../spec/config-tree.ts";
import { isContainer } from "../spec/driver.ts";
import { STORAGE_WWN } from "../spec/identity.ts";
import { listStorageNodes } from "../spec/workload-nodes.ts";
import { minorOf } from "../spec/versions.ts";

export const STORAGE_VOLUME = { kind: "UserVolumeConfig", name: "castle" };
/**
 * From this Talos on, a secure mount is noexec, so pods could not run programs or load plugins from their volumes. The
 * version before it knows the field too, so a node can still roll back.
 */
export const NOEXEC_MINOR = 14;

/** Folders of EPHEMERAL, unless a VolumeConfig gives them separate partitions (since Talos 1.14). */
export const SEPARABLE_VOLUMES: ReadonlySet<unknown> = new Set(["ETCD", "CRI", "KUBELET", "LOG"]);

/**
 * The Talos documents for encrypted volumes; none for a container, whose disks are folders.
 * @param diskKey the static key, where there is one
 */
export function buildVolumePatches(
  castle: Pick<Castle, "disks" | "hypervisor">,
  node: Pick<CastleNode, "driver">,
  diskKey: Secret | undefined,
): readonly MachinePatch[] {
  const encryption = castle.disks?.encryption;
  if (encryption === undefined || isContainer(castle, node)) return [];
  return ["EPHEMERAL", ...(encryption.state ? ["STATE"] : [])].map((name) => ({
    apiVersion: "v1alpha1",
    kind: "VolumeConfig",
    name,
    encryption: buildEncryption(encryption, diskKey),
  }));
}

function isPlainPartition({ kind, name, provisioning, encryption }: MachinePatch): boolean {
  return (
    kind === "VolumeConfig" &&
    SEPARABLE_VOLUMES.has(name) &&
    provisioning !== undefined &&
    encryption === undefined
  );
}

/** What a patch moves out of EPHEMERAL is encrypted like it. Other documents stay as they are. */
export function encryptSeparateVolume(
  document: MachinePatch,
  { disks }: Pick<Castle, "disks">,
  diskKey: Secret | undefined,
): MachinePatch {
  if (disks?.encryption === undefined || !isPlainPartition(document)) return document;
  return { ...document, encryption: buildEncryption(disks.encryption, diskKey) };
}

/**
 * Talos cannot encrypt a partition that has a file system, and a node whose configuration asks for that does not boot.
 * @returns the wanted documents without the encryption of such partitions, and the names of those
 */
export function keepPlainVolumes(wanted: readonly MachinePatch[], active: readonly MachinePatch[]) {
  const plain = new Set(active.filter(isPlainPartition).map(({ name }) => name));
  const kept = wanted.filter(
    (document) =>
      document["kind"] === "VolumeConfig" &&
      plain.has(document["name"]) &&
      getAt(document, "encryption") !== undefined,
  );
  return {
    documents: wanted.map((document) =>
      kept.includes(document) ? omitAt(document, "encryption") : document,
    ),
    names: kept.map(({ name }) => String(name)),
  };
}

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

/** Whether these nodes' disks are opened by a key that the secret store keeps. */
export function needsDiskKey(castle: Pick<Castle, "disks" | "nodes" | "hypervisor">): boolean {
  const encryption = castle.disks?.encryption;
  if (encryption === undefined) return false;
  const nodes = encryption.key === "static" ? castle.nodes : listStorageNodes(castle);
  return nodes.some((node) => !isContainer(castle, node));
}

function buildEncryption(encryption: Pick<DiskEncryption, "key">, diskKey: Secret | undefined): MachinePatch {
  return { provider: "luks2", keys: [{ slot: 0, ...key(encryption, diskKey) }] };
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
      // Without secure boot, any system on this machine could unseal the key.
      return { tpm: { checkSecurebootStatusOnEnroll: true } };
    default:
      return key satisfies never;
  }
}
