import { type DiskSelector, diskPropertyPattern, parseSizeRange } from "../../spec/metal.ts";
import { matchesPattern } from "../../support/pattern.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { blockDisks, discoveredVolumes, systemDisks } from "./kinds.ts";
import { listResources } from "./resources.ts";

/** A disk of a physical machine. */
export interface BlockDevice {
  /** The kernel's name, which can change with each boot. */
  readonly path: string;
  /** Bytes. */
  readonly size: number;
  readonly model?: string | undefined;
  readonly serial?: string | undefined;
  readonly wwid?: string | undefined;
  readonly transport?: string | undefined;
  readonly symlinks: readonly string[];
  /** A CD, a read-only disk, or a disk with an ISO image. */
  readonly isBootMedium: boolean;
  /** Talos stays on this disk, whatever its configuration selects. */
  readonly hasTalos: boolean;
  /** Undefined: Talos has not examined the disk. */
  readonly contents: readonly Content[] | undefined;
}

/** A partition, or a file system on the whole disk. Talos does not recognize all file systems. */
interface Content {
  readonly label: string;
  readonly fileSystem: string;
  readonly size: number;
}

const VIRTUAL_DEVICE = /^(?:loop|dm-|md|z?ram|nbd)|^mmcblk\d+boot/;
/** The labels that the Talos ISO, xorriso and Ventoy write to a USB stick. */
const BOOT_MEDIUM_LABEL = /^(?:TALOS_.*|ISO9660|ISOHybrid\d?|Gap\d|Appended\d|Ventoy|VTOYEFI)$/;

/** Also available in maintenance mode. @throws CastleError talos/… */
export async function listBlockDevices(
  client: TalosClient,
  settings: CallSettings,
): Promise<readonly BlockDevice[]> {
  const [disks, volumes, [system]] = await Promise.all([
    listResources(client, blockDisks, settings),
    listResources(client, discoveredVolumes, settings),
    listResources(client, systemDisks, settings),
  ]);
  return disks
    .filter(({ id, spec }) => spec.size > 0 && !VIRTUAL_DEVICE.test(id))
    .map(({ id, spec: { readonly, cdrom, ...disk } }) => {
      const own = volumes.filter((volume) => volume.id === id || volume.spec.parent === id);
      const isImage = own.some(
        ({ spec: { name, label = "", partition_label: partition = "" } }) =>
          name === "iso9660" || BOOT_MEDIUM_LABEL.test(label) || BOOT_MEDIUM_LABEL.test(partition),
      );
      const contents = own.flatMap(({ spec: { parent, name = "", label, partition_label, size = 0 } }) =>
        parent === undefined && ["", "gpt"].includes(name)
          ? []
          : [{ label: partition_label || (label ?? ""), fileSystem: name, size }],
      );
      return {
        ...disk,
        path: `/dev/${id}`,
        isBootMedium: readonly || cdrom || isImage,
        hasTalos: system?.spec.diskID === id,
        contents: own.length === 0 ? undefined : contents,
      };
    });
}

export function matchesDisk(disk: BlockDevice, selector: DiskSelector): boolean {
  if (typeof selector === "string") return disk.path === selector || disk.symlinks.includes(selector);
  const { serial, wwid, model, size } = selector;
  const [least, most] = size === undefined ? [0, Infinity] : parseSizeRange(size);
  return (
    (serial === undefined || serial === disk.serial?.trim()) &&
    (wwid === undefined || wwid === disk.wwid?.trim()) &&
    (model === undefined || matchesPattern(disk.model?.trim() ?? "", model)) &&
    disk.size >= least &&
    disk.size <= most
  );
}

/** A name that means the same disk in every boot, if it has one. Disks in USB enclosures may share their links. */
export function findStablePath(disk: BlockDevice, all: readonly BlockDevice[]): string {
  const isUnique = (link: string) => all.every((other) => other === disk || !other.symlinks.includes(link));
  const find = (folder: string) =>
    disk.symlinks.toSorted().find((link) => link.startsWith(folder) && isUnique(link));
  return find("/dev/disk/by-id/") ?? find("/dev/disk/by-path/") ?? disk.path;
}

/** The serial number or WWID of the disk with Talos; undefined if it has none of its own. */
export function identifySystemDisk(disks: readonly BlockDevice[]): DiskSelector | undefined {
  const system = disks.find(({ hasTalos }) => hasTalos);
  return (["serial", "wwid"] as const)
    .map((key) => ({ [key]: system?.[key]?.trim() ?? "" }))
    .filter((selector) => diskPropertyPattern.test(Object.values(selector).join()))
    .find((selector) => disks.filter((disk) => matchesDisk(disk, selector)).length === 1);
}

/** What a reset leaves of an installation. */
const BOOT_PARTITIONS: ReadonlySet<string> = new Set(["EFI", "BIOS", "BOOT", "META", "STATE"]);

/** Whether the disk has Talos without the data of an earlier cluster. User volumes stay as they are. */
export function hasOnlyTalos({ hasTalos, contents = [] }: BlockDevice): boolean {
  return (
    hasTalos &&
    contents.every(
      ({ label, fileSystem }) =>
        BOOT_PARTITIONS.has(label) || label.startsWith("u-") || (label === "EPHEMERAL" && fileSystem === ""),
    )
  );
}

/** For example "/dev/sda (512GB, sata, model …, serial …), which has partition data (ext4, 512GB)". */
export function describeBlockDevice(disk: BlockDevice, all: readonly BlockDevice[]): string {
  const { path, size, transport, model, serial, wwid } = disk;
  const stated = Object.entries({ model, serial, wwid }).flatMap(([key, value]) =>
    value ? [`${key} ${JSON.stringify(value.trim())}`] : [],
  );
  const link = findStablePath(disk, all);
  const properties = [formatDiskSize(size), transport, ...stated, link !== path && link].filter(Boolean);
  // The disk's owner may not be the author of its labels.
  return `${path} (${properties.join(", ")}), which ${describeContents(disk)}`.replaceAll(/\p{C}/gu, "?");
}

const MAX_SHOWN_PARTITIONS = 8;

function describeContents({ isBootMedium, hasTalos, contents }: BlockDevice): string {
  if (isBootMedium) return "is a boot medium";
  if (contents === undefined) return "has unknown contents";
  if (contents.length === 0) return "has no partition or file system that Talos recognizes";
  const shown = contents
    .slice(0, MAX_SHOWN_PARTITIONS)
    .map(
      ({ label, fileSystem, size }) =>
        `${label || "unnamed"} (${fileSystem || "unknown format"}, ${formatDiskSize(size)})`,
    );
  const more = contents.length - shown.length;
  return `has ${hasTalos ? "Talos: " : ""}${shown.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}

/** In the units that vendors use, and as a selector's `size` accepts it. */
function formatDiskSize(bytes: number): string {
  const [unit, factor] = bytes >= 1e12 ? ["TB", 1e12] : bytes >= 1e9 ? ["GB", 1e9] : ["MB", 1e6];
  return `${Number((bytes / factor).toPrecision(3))}${unit}`;
}
