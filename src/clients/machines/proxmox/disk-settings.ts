import { listSlots } from "../../../spec/adopted-vm.ts";
import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { defineCloudInitDrive, isCloudInitDrive } from "./cloud-init.ts";
import { parseParts, readDiskSize, readStorage } from "./option-parts.ts";
import { ADOPTED_TAG, INHERITED_TAG, SLOTS_TAG } from "../../../formats/proxmox/tags.ts";
import { joinTags, parseTags } from "./ownership.ts";
import type { MachineOptions } from "./proxmox-client.ts";
import { defineOption, definePart, type MachineSpec, setOption, type Setting } from "./setting.ts";
import { DATA_SERIAL, type Disk, EFI_DISK, listDisks, SYSTEM_DISK, TPM_DISK } from "./virtual-machine.ts";
import { findStorageSlot, specifyStorageDisk } from "./storage/disk.ts";
import { STORAGE_WWN } from "../../../spec/identity.ts";
import { known } from "../../../spec/known.ts";

export const DATA_SLOTS = Array.from({ length: 30 }, (_, index) => `scsi${index + 1}`);

export function defineDisks({ node, connection }: MachineSpec, options: MachineOptions): readonly Setting[] {
  const [system, ...data] = listDisks(node, connection);
  const free = DATA_SLOTS.filter((slot) => options[slot] === undefined);
  const attached = findDataDisks(options, node);
  const slot = findSystemDisk(options);
  const settings = [
    ...(hasAdoptedMachine(node) ? [] : defineBootDisks(node, system, options)),
    ...(slot in options
      ? [defineStorage("disk", slot, system), defineSize("disk", slot, system, options)]
      : []),
    ...data.flatMap((disk, index) => {
      const name = `data disk ${index + 1}`;
      const key = attached.get(index + 1);
      if (key !== undefined) return [defineStorage(name, key, disk), defineSize(name, key, disk, options)];
      return free.splice(0, 1).map((next) => defineNewDisk(name, next, disk));
    }),
  ];
  const needsHost = [system, ...data].some(({ datastore }) => datastore !== connection.datastore);
  return settings.map((setting) => ({ ...setting, needsHost }));
}

/** The disk of `storage` takes the last free slot. It is never moved, because the copy would belong to the machine. */
export function defineStorageDisk(
  { node, connection, storageVolume }: MachineSpec,
  options: MachineOptions,
): readonly Setting[] {
  const disk = specifyStorageDisk(node, connection);
  const key = findStorageSlot(options) ?? DATA_SLOTS.findLast((slot) => options[slot] === undefined);
  if (disk === undefined || key === undefined) return [];
  if (key in options) return [defineSize("data disk", key, disk, options)];
  const write = () =>
    setOption(key, `${known(storageVolume)},discard=on,serial=${disk.serial},ssd=1,wwn=0x${STORAGE_WWN}`);
  return [{ ...defineOption("disk", key, `${disk.size}G`), name: "data disk", write }];
}

/** The reasons why the machine's disks cannot be changed to match castle.yaml. */
export function findDiskConflicts(node: CastleNode, options: MachineOptions): readonly string[] {
  const { name, disk, disks, storage } = node;
  const system = findSystemDisk(options);
  if (options[system] === undefined) return [`${name} has no system disk at ${system}`];
  const attached = findDataDisks(options, node);
  const isFull = DATA_SLOTS.every((slot) => slot in options);
  if (isFull && storage !== undefined && findStorageSlot(options) === undefined)
    return [`${name} has no free SCSI slot for its data disk`];
  return [disk, ...disks.map(({ size }) => size)].flatMap((wanted, position) => {
    const [title, key] =
      position === 0 ? ["the system disk", system] : [`data disk ${position}`, attached.get(position)];
    if (key === undefined) return isFull ? [`${name} has no free SCSI slot for ${title}`] : [];
    const size = readDiskSize(options[key] ?? "");
    return size <= wanted ? [] : [`${title} of ${name} cannot shrink from ${size}G to ${wanted}G`];
  });
}

/**
 * The slots of castle's data disks, by their position in the spec, from 1. The serial number identifies them, because a
 * CSI driver may take any slot. The disks of an adopted machine have the slots that castle.yaml states, until a tag
 * records them. Others follow in the order of their slots.
 */
export function findDataDisks(options: MachineOptions, node: CastleNode): ReadonlyMap<number, string> {
  const marked = findMarkedDisks(options);
  const tagged = readSlotsTag(parseTags(options["tags"]));
  if (!hasAdoptedDisks(parseTags(options["tags"]))) return marked;
  const unmarked = listOwnDataDisks(options, node.vmid).filter(
    (slot) => ![...marked.values()].includes(slot),
  );
  const listed = tagged.length > 0 ? tagged : matchStatedSlots(node, unmarked);
  const found = [...listed, ...unmarked.filter((slot) => !listed.includes(slot))]
    .map((slot, index) => [index + 1, slot] as const)
    .filter(([, slot]) => unmarked.includes(slot));
  return new Map([...found, ...marked]);
}

/** If scsi1 is gone, its disk may have moved to another slot, or have been removed from `disks`. If not, it leaves a gap. */
function matchStatedSlots(node: CastleNode, attached: readonly string[]): readonly string[] {
  const stated = listSlots(node, "disks").slice(1);
  const others = attached.filter((slot) => !stated.includes(slot));
  if (stated.length > node.disks.length) return stated.filter((slot) => attached.includes(slot));
  return stated.map((slot) => (attached.includes(slot) ? slot : (others.shift() ?? slot)));
}

export function readSlotsTag(tags: readonly string[]): readonly string[] {
  return (
    tags
      .find((tag) => tag.startsWith(SLOTS_TAG))
      ?.slice(SLOTS_TAG.length)
      .split(".") ?? []
  );
}

/** @returns the value of the option `tags` */
export function setSlotsTag(tags: readonly string[], slots: readonly string[]): string {
  return joinTags([...tags.filter((tag) => !tag.startsWith(SLOTS_TAG)), `${SLOTS_TAG}${slots.join(".")}`]);
}

/** Whether the machine was adopted, or has received the disks of one that was. */
export function hasAdoptedDisks(tags: readonly string[]): boolean {
  return tags.includes(ADOPTED_TAG) || readSlotsTag(tags).length > 0;
}

/** Without a copy of the disk of `storage`, which has guards of its own. */
export function listOwnDataDisks(options: MachineOptions, vmid: number): readonly string[] {
  const others = new Set([findSystemDisk(options), findStorageSlot(options)]);
  return listOwnDisks(options, vmid).filter((slot) => !others.has(slot));
}

/** The slots of the disks that are attached, in order: neither a CD nor a cloud-init drive. */
export function listDiskSlots(options: MachineOptions): readonly string[] {
  return Object.entries(options)
    .filter(
      ([key, value]) =>
        /^(scsi|virtio|sata|ide)\d+$/.test(key) && !/media=cdrom/.test(value) && !isCloudInitDrive(value),
    )
    .map(([key]) => key)
    .sort((one, other) => one.localeCompare(other, "en", { numeric: true }));
}

/** Without disks of the host, of a CSI driver and of `storage`, whose names lack the machine's ID. */
export function listOwnDisks(options: MachineOptions, vmid: number): readonly string[] {
  const owned = new RegExp(`^[^/][^,]*[:/]vm-${vmid}-`);
  return listDiskSlots(options).filter((slot) =>
    owned.test(parseParts(options[slot] ?? "").get("file") ?? ""),
  );
}

/** The system disk of an adopted machine or its successor is the first that it boots from. */
export function findSystemDisk(options: MachineOptions): string {
  return parseTags(options["tags"]).some((tag) => tag === ADOPTED_TAG || tag === INHERITED_TAG)
    ? findBootDisk(options)
    : SYSTEM_DISK;
}

export function findBootDisk(options: MachineOptions): string {
  const slots = listDiskSlots(options);
  const order = [...readBootOrder(options), options["bootdisk"] ?? ""];
  return order.find((slot) => slots.includes(slot)) ?? slots[0] ?? SYSTEM_DISK;
}

function readBootOrder(options: MachineOptions): readonly string[] {
  return (
    parseParts(options["boot"] ?? "", "legacy")
      .get("order")
      ?.split(";") ?? []
  );
}

function findMarkedDisks(options: MachineOptions): ReadonlyMap<number, string> {
  return new Map(
    DATA_SLOTS.toReversed().flatMap((slot) => {
      const serial = parseParts(options[slot] ?? "").get("serial") ?? "";
      return serial.startsWith(DATA_SERIAL)
        ? [[Number(serial.slice(DATA_SERIAL.length)), slot] as const]
        : [];
    }),
  );
}

function defineBootDisks(node: CastleNode, system: Disk, options: MachineOptions): readonly Setting[] {
  return [
    ...defineCloudInitDrive(system.datastore, options),
    ...(node.adopted === undefined && SYSTEM_DISK in options ? defineSystemDisk(options) : []),
    ...(node.firmware === "uefi" && EFI_DISK in options ? [defineStorage("EFI disk", EFI_DISK, system)] : []),
    ...(node.secureBoot && TPM_DISK in options ? [defineStorage("TPM", TPM_DISK, system)] : []),
  ];
}

function defineSystemDisk(options: MachineOptions): readonly Setting[] {
  const [disk, order] = [SYSTEM_DISK, readBootOrder(options)];
  return [
    {
      ...defineOption("boot_order", "boot", `order=${[...new Set([disk, ...order])].join(";")}`),
      name: "first boot device",
      wanted: disk,
      read: (option) => /order=([^;,]+)/.exec(option)?.[1],
    },
    definePart("disk", disk, "discard", "on"),
    definePart("disk", disk, "ssd", "1"),
  ];
}

function defineNewDisk(name: string, key: string, { datastore, size, serial }: Disk): Setting {
  const form = { [key]: `${datastore}:${size},discard=on,serial=${serial},ssd=1` };
  return {
    ...defineOption("disk", key, `${size}G on ${datastore}`),
    name,
    write: () => [{ action: "config", form, isSlow: true }],
  };
}

function defineStorage(name: string, disk: string, { datastore }: Disk): Setting {
  return {
    name: `${name} storage`,
    key: disk,
    attribute: "disk",
    wanted: datastore,
    read: readStorage,
    write: () => [{ action: "move_disk", form: { disk, storage: datastore, delete: "1" }, isSlow: true }],
  };
}

/** Proxmox could grow a disk while the machine runs, but Talos uses the new space only after a boot. */
function defineSize(name: string, disk: string, wanted: Disk, options: MachineOptions): Setting {
  const size = `${Math.max(wanted.size, readWholeSize(options[disk] ?? "", options))}G`;
  return {
    name: `${name} size`,
    key: disk,
    attribute: "disk",
    wanted: size,
    read: (option) => `${readWholeSize(option, options)}G`,
    write: () => [{ action: "resize", form: { disk, size } }],
  };
}

/** castle.yaml has whole GiB, which an adopted disk may not. */
function readWholeSize(option: string, options: MachineOptions): number {
  const size = readDiskSize(option);
  return hasAdoptedDisks(parseTags(options["tags"])) ? Math.ceil(size) : size;
}
