import type { StorageSettings } from "../settings.ts";
import type { VolumeRecord } from "./record.ts";

/** Bytes that the API reports for an image of the lab: about what a Talos disk image unpacks to. */
export const IMAGE_BYTES = 1280 * 1024 ** 2;

const FOLDERS: Readonly<Record<VolumeRecord["content"], string>> = {
  images: "images",
  import: "import",
  iso: "template/iso",
};

export function storageOf(volid: string): string {
  return volid.slice(0, volid.indexOf(":"));
}

export function findVolume(
  volumes: readonly VolumeRecord[],
  host: string,
  volid: string,
): VolumeRecord | undefined {
  return selectOnHost(volumes, host).find((volume) => volume.volid === volid);
}

export function selectOnHost(volumes: readonly VolumeRecord[], host: string): readonly VolumeRecord[] {
  return volumes.filter((volume) => volume.isShared === true || volume.host === host);
}

export function isCloudInit({ volid }: VolumeRecord): boolean {
  return /vm-\d+-cloudinit/.test(volid);
}

/** The first free name: `storage:ID/vm-ID-disk-N.qcow2` where the storage keeps files, else `storage:vm-ID-disk-N`. */
export function freeDiskName(
  volumes: readonly VolumeRecord[],
  storage: StorageSettings,
  { vmid, format }: { readonly vmid: number; readonly format: VolumeRecord["format"] },
): string {
  const taken = new Set(volumes.map(({ volid }) => /vm-\d+-disk-\d+/.exec(volid)?.[0]));
  for (let index = 0; ; index++) {
    const name = `vm-${vmid}-disk-${index}`;
    if (taken.has(name)) continue;
    return `${storage.name}:${storage.type === "dir" ? `${vmid}/${name}.${format}` : name}`;
  }
}

export function cloudInitVolume(
  { name, type, isShared }: StorageSettings,
  { host, vmid }: { readonly host: string; readonly vmid: number },
): VolumeRecord {
  const volume = `vm-${vmid}-cloudinit`;
  const volid = `${name}:${type === "dir" ? `${vmid}/${volume}.qcow2` : volume}`;
  const [format, created] = [type === "dir" ? "qcow2" : "raw", Math.floor(Date.now() / 1000)] as const;
  return { host, isShared, volid, content: "images", format, size: 4 * 1024 ** 2, vmid, created };
}

/** The path that a file or device would have on a real host. Used only in messages. */
export function volumePath(
  { name, type, path = "/var/lib/vz" }: StorageSettings,
  content: VolumeRecord["content"],
  file: string,
): string {
  return type === "dir" ? `${path}/${FOLDERS[content]}/${file}` : `/dev/${name}/${file}`;
}

/** The Talos versions of all images and disks, also those that machines can go back to. */
export function listVersionsOnDisks(volumes: readonly VolumeRecord[]): ReadonlySet<string> {
  const versions = volumes.flatMap(({ talos, otherSystem }) => [talos, otherSystem?.talos]);
  return new Set(versions.filter((version) => version !== undefined));
}
