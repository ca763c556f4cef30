import type { Castle, CastleNode, NetworkCard } from "../../../spec/castle.ts";
import { hasGuestAgent } from "../../../spec/driver.ts";
import { known } from "../../../spec/known.ts";
import { renderCloudInit } from "./cloud-init.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { listDeviceTags } from "./device-settings.ts";
import { talosImage } from "./image.ts";
import { JOINING_TAG, UNSHAPED_TAG, QEMU_TAG, machineTags } from "../../../formats/proxmox/tags.ts";
import { type NewNode, placeCards, placeDisks, readShape } from "./inheritance/layout.ts";
import { formatUntaggedNotes } from "./ownership.ts";
import { CPU_TYPE } from "../../../spec/proxmox-options.ts";

export const SCSI_CONTROLLER = "virtio-scsi-pci";
export const SYSTEM_DISK = "scsi0";
export const EFI_DISK = "efidisk0";
export const TPM_DISK = "tpmstate0";
/** A data disk's serial number is this, followed by its position in the spec. */
export const DATA_SERIAL = "castle-data-";
/** The Proxmox names for them. */
export const MACHINE_TYPES = { q35: "q35", i440fx: "pc" } as const;

export interface Disk {
  readonly datastore: string;
  /** GiB */
  readonly size: number;
  /** Only data disks have one. */
  readonly serial?: string;
}

export type Card = Pick<NetworkCard, "mac" | "bridge" | "mtu"> & { readonly vlan?: number | undefined };

/** A new machine as the provider's resource `proxmox_virtual_environment_vm`. `listSettings` covers later changes. */
export function virtualMachine(
  castle: Castle,
  node: CastleNode,
  connection: ProxmoxConnection,
): Readonly<Record<string, unknown>> {
  const [system, ...data] = listDisks(node, connection);
  const [slot, ...slots] = placeDisks(node);
  const systemDisk = {
    ...renderDisk(node, slot, system),
    import_from: `\${${talosImage(castle, node).address}.id}`,
  };
  return {
    name: node.name,
    vm_id: node.vmid,
    node_name: node.host,
    ...(connection.pool !== undefined && { pool_id: connection.pool }),
    ...((connection.pool ?? connection.defersTags)
      ? { description: formatUntaggedNotes(castle.name) }
      : labelMachine(castle, node)),
    on_boot: node.adopted === undefined,
    started: !startsLater(node, connection),
    // No graceful shutdown is needed, because the node has already left etcd.
    stop_on_destroy: true,
    operating_system: { type: "l26" },
    // Do not wait for an address. The guest agent starts only after castle configures the machine.
    ...(hasGuestAgent(node) ? { agent: { enabled: true, wait_for_ip: { disabled: true } } } : {}),
    cpu: { cores: node.cores, sockets: 1, type: node.cpuType ?? CPU_TYPE },
    // Disable ballooning, which breaks the kubelet's memory accounting and increases etcd latency.
    memory: { dedicated: node.memory, floating: 0 },
    scsi_hardware: SCSI_CONTROLLER,
    boot_order: [slot],
    disk:
      data.length === 0
        ? systemDisk
        : [systemDisk, ...data.map((disk, index) => renderDisk(node, known(slots[index]), disk))],
    network_device: listCards(castle, node, connection).map(renderCard),
    ...renderHardware(node, system),
    initialization: renderCloudInit(castle, node, system.datastore),
    // The provider must never update a machine: it would remove devices that others added, and cut the power.
    reboot_after_update: false,
    lifecycle: { ignore_changes: "all" },
  };
}

export interface MachineLabels {
  readonly tags: readonly string[];
  readonly description: string;
}

/** The tags and notes of a new machine. */
export function labelMachine({ name }: Castle, node: NewNode): MachineLabels {
  return {
    tags: [
      ...machineTags(name, node),
      ...listDeviceTags(node),
      ...(node.adopted ? [UNSHAPED_TAG] : []),
      ...(node.awaitsMemberships ? [JOINING_TAG] : []),
      ...(node.driver === "qemu" ? [QEMU_TAG] : []),
    ].sort(),
    description: `${node.role} of the castle ${name}, managed by castle`,
  };
}

/** castle itself attaches data disks that exist, sets further options and deferred tags, and then starts the machine. */
export function startsLater(
  { storage, proxmox, adopted, awaitsDisks, awaitsMemberships }: NewNode,
  { pool, defersTags }: ProxmoxConnection,
): boolean {
  return [awaitsDisks, awaitsMemberships, storage, proxmox, adopted, pool, defersTags].some(Boolean);
}

/** The system disk, then the data disks. */
export function listDisks(node: CastleNode, connection: ProxmoxConnection): readonly [Disk, ...Disk[]] {
  const { datastore = connection.datastore } = node;
  const data = node.disks.map((disk, index) => ({
    datastore,
    ...disk,
    serial: `${DATA_SERIAL}${index + 1}`,
  }));
  return [{ datastore, size: node.disk }, ...data];
}

/** The card on the cluster's network, then the additional ones. */
export function listCards(castle: Castle, node: CastleNode, connection: ProxmoxConnection): readonly Card[] {
  return [specifyFirstCard(castle, node, connection), ...node.nics];
}

/** In the key `vm`, a VLAN or an MTU of 0 stands for none. */
export function specifyFirstCard(
  { network }: Castle,
  node: CastleNode,
  connection: ProxmoxConnection,
  slot = placeCards(node)[0],
): Card {
  const {
    bridge = connection.bridge,
    tag = network.vlan,
    mtu = network.mtu,
  } = Object.fromEntries(readShape(node, slot));
  return {
    mac: node.mac,
    bridge,
    vlan: Number(tag) || undefined,
    ...(Number(mtu) > 0 && { mtu: Number(mtu) }),
  };
}

function renderDisk(node: CastleNode, slot: string, { datastore, ...rest }: Disk): Record<string, unknown> {
  const format = readShape(node, slot).get("format");
  return {
    interface: slot,
    datastore_id: datastore,
    ...rest,
    ...(format !== undefined && { file_format: format }),
    discard: "on",
    iothread: false,
    ssd: true,
  };
}

function renderHardware(
  { machine, firmware, secureBoot, pci, usb }: CastleNode,
  { datastore }: Disk,
): Record<string, unknown> {
  // Without rombar the provider turns it off, unlike Proxmox.
  const hostpci = pci.map((device, index) => ({ device: `hostpci${index}`, rombar: true, ...device }));
  // Microsoft's keys would refuse every Talos image. One for secure boot enrolls its own.
  const efiDisk = { datastore_id: datastore, type: "4m", pre_enrolled_keys: false };
  return {
    ...(machine === undefined ? {} : { machine: MACHINE_TYPES[machine] }),
    ...(firmware === "uefi" ? { bios: "ovmf", efi_disk: efiDisk } : {}),
    ...(secureBoot && { tpm_state: { datastore_id: datastore, version: "v2.0" } }),
    ...(pci.length === 0 ? {} : { hostpci }),
    ...(usb.length === 0 ? {} : { usb }),
  };
}

/** In JSON this is an attribute and not a block, so each of its keys must be there, null where unset. */
function renderCard({ mac, bridge, vlan, mtu }: Card): Record<string, unknown> {
  return {
    bridge,
    disconnected: null,
    enabled: null,
    firewall: null,
    mac_address: mac,
    model: "virtio",
    mtu: mtu ?? null,
    queues: null,
    rate_limit: null,
    trunks: null,
    vlan_id: vlan ?? null,
  };
}
