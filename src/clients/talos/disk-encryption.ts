import type { Castle, CastleNode, DiskEncryption, MachinePatch } from "../../spec/castle.ts";
import { getAt, omitAt } from "../../spec/config-tree.ts";
import { isContainer } from "../../spec/driver.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { Secret } from "../../support/secret.ts";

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

export interface PlainVolumes {
  readonly documents: readonly Readonly<Record<string, unknown>>[];
  readonly names: readonly string[];
}

/**
 * Talos cannot encrypt a partition that has a file system, and a node whose configuration asks for that does not boot.
 * @returns the wanted documents without the encryption of such partitions, and the names of those
 */
export function keepPlainVolumes(
  wanted: readonly MachinePatch[],
  active: readonly MachinePatch[],
): PlainVolumes {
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

/** Whether these nodes' disks are opened by a key that the secret store keeps. */
export function needsDiskKey(castle: Pick<Castle, "disks" | "nodes" | "hypervisor">): boolean {
  const encryption = castle.disks?.encryption;
  if (encryption === undefined) return false;
  const nodes = encryption.key === "static" ? castle.nodes : listStorageNodes(castle);
  return nodes.some((node) => !isContainer(castle, node));
}

export function buildEncryption(
  encryption: Pick<DiskEncryption, "key">,
  diskKey: Secret | undefined,
): MachinePatch {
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
