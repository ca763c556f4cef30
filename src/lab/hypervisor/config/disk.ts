import { GIB } from "../../../support/units.ts";
import { type Properties, formatProperties, normalizeBooleans, parseProperties } from "./property-string.ts";
import { formatSize } from "./size.ts";

/** A client's request for a disk's slot (scsi0, virtio0, ide2 …). */
export type DiskRequest =
  | {
      readonly kind: "new";
      readonly storage: string;
      /** Bytes; 0 if the size is the imported image's. */
      readonly size: number;
      /** Volume that the content comes from. */
      readonly importFrom?: string | undefined;
      readonly options: Properties;
    }
  | { readonly kind: "volume"; readonly volume: string; readonly options: Properties }
  | { readonly kind: "cdrom"; readonly volume: string; readonly options: Properties }
  | { readonly kind: "cloud-init"; readonly storage: string };

const BOOLEANS = ["backup", "detect_zeroes", "iothread", "replicate", "ro", "shared", "snapshot", "ssd"];
const SLOT = /^(ide[0-3]|sata[0-5]|scsi([0-9]|[12][0-9]|30)|virtio([0-9]|1[0-5])|efidisk0|tpmstate0)$/;

export function isDiskSlot(key: string): boolean {
  return SLOT.test(key);
}

/** Proxmox keeps a detached volume of the machine under such a key. */
export function isUnusedSlot(key: string): boolean {
  return /^unused\d+$/.test(key);
}

/** The volumes that a configuration refers to, by slot. */
export function mapVolumes(options: Readonly<Record<string, string>>): ReadonlyMap<string, string> {
  const disks = Object.entries(options).filter(([key]) => isDiskSlot(key) || isUnusedSlot(key));
  return new Map(disks.map(([key, value]) => [key, value.replace(/,.*/, "")]));
}

/** @throws RangeError with what is wrong. */
export function parseDisk(text: string): DiskRequest {
  const properties = normalizeBooleans(parseProperties(text, "file"), BOOLEANS);
  const file = properties.get("file");
  if (file === undefined || file === "") throw new RangeError("the disk's file is missing");
  const importFrom = properties.get("import-from");
  for (const key of ["file", "import-from", "size"]) properties.delete(key);
  if (file === "none" || file === "cdrom") return { kind: "cdrom", volume: "none", options: properties };
  const [storage = "", name = ""] = file.split(/:(.*)/s);
  if (storage === "" || name === "") throw new RangeError(`'${file}' is not of the form storage:volume`);
  if (name === "cloudinit") return { kind: "cloud-init", storage };
  if (/^\d+(\.\d+)?$/.test(name)) {
    const size = Math.round(Number(name) * GIB);
    return { kind: "new", storage, size, importFrom, options: properties };
  }
  const kind = properties.get("media") === "cdrom" ? "cdrom" : "volume";
  return { kind, volume: file, options: properties };
}

/** The form in which the configuration shows a disk: sorted; `size` in bytes, left out for a CD drive. */
export function formatDisk(volume: string, options: Properties, size?: number): string {
  const shown = new Map(options);
  if (size !== undefined) shown.set("size", formatSize(size));
  const sorted = [...shown].sort(([a], [b]) => (a < b ? -1 : 1));
  return formatProperties(new Map([["file", volume], ...sorted]), "file");
}
