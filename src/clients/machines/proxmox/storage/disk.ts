import type { Castle, CastleNode } from "../../../../spec/castle.ts";
import { encryptsDisk } from "../../../../spec/driver.ts";
import { known } from "../../../../spec/known.ts";
import { STORAGE_WWN, vmId } from "../../../../spec/identity.ts";
import type { ProxmoxConnection } from "../connection.ts";
import { parseParts } from "../option-parts.ts";
import type { MachineOptions } from "../proxmox-client.ts";
import type { Disk } from "../virtual-machine.ts";

/** The last id before the workers'. */
const HOLDER_OFFSET = 99;

export interface HolderSpec {
  readonly vmid: number;
  readonly host: string;
  readonly name: string;
  readonly tags: readonly [`storage.${string}`];
}

/**
 * Proxmox destroys a disk with the VM whose id is in the disk's name. The disks of `storage` have the id of the holder,
 * a protected VM that never starts and lacks the cluster's tag.
 */
export function specifyHolder({ name, nodes, hypervisor }: Castle): HolderSpec {
  // There is no node if all are physical machines.
  const { vmid, hasOwnVmId, host } = nodes[0] ?? {
    vmid: 0,
    hasOwnVmId: true,
    host: known(hypervisor.hosts[0]),
  };
  const first = hasOwnVmId ? vmId(name, { role: "controlplane", index: 0 }) : vmid;
  return { vmid: first + HOLDER_OFFSET, host, name: `${name}.storage`, tags: [`storage.${name}`] as const };
}

export function specifyStorageDisk(
  { storage, datastore }: CastleNode,
  connection: Pick<ProxmoxConnection, "datastore">,
): Disk | undefined {
  return storage && { datastore: datastore ?? connection.datastore, ...storage, serial: "castle-storage" };
}

/** The name is all that castle needs to recognize the disk. */
export function formatDiskName(castle: Castle, holder: number, node: string): string {
  return `vm-${holder}-${encryptsDisk(castle, node) ? "luks" : "data"}-${node}`;
}

export interface DataDiskVolume {
  readonly volume: string;
  readonly datastore: string;
  readonly node: string;
  readonly isEncrypted: boolean;
}

/** Undefined: the volume is not a data disk of this holder. */
export function parseVolume(volume: string, holder: number): DataDiskVolume | undefined {
  const pattern = new RegExp(String.raw`^([^:]+):(?:.*/)?vm-${holder}-(luks|data)-([-a-z\d]+)(?:\.\w+)?$`);
  const [, datastore, kind, node] = pattern.exec(volume) ?? [];
  if (datastore === undefined || node === undefined) return undefined;
  return { volume, datastore, node, isEncrypted: kind === "luks" };
}

/** The slot of the disk that Talos uses for `storage`. */
export function findStorageSlot(options: MachineOptions): string | undefined {
  return Object.keys(options).find(
    (key) => /^scsi\d/.test(key) && parseParts(options[key] ?? "").get("wwn") === `0x${STORAGE_WWN}`,
  );
}
