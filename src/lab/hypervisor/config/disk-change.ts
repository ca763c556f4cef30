import type { VolumeRecord } from "../inventory/record.ts";
import {
  cloudInitVolume,
  findVolume,
  freeDiskName,
  isCloudInit,
  selectOnHost,
  storageOf,
  volumePath,
} from "../inventory/volumes.ts";
import type { HypervisorSettings, StorageContent, StorageSettings } from "../settings.ts";
import type { ChangeTarget, Configuration } from "./configuration.ts";
import { type DiskRequest, formatDisk, isUnusedSlot, mapVolumes, parseDisk } from "./disk.ts";

/** Bytes of the firmware's variables and of the TPM's state, whatever size was requested. */
const FIXED_SIZES: Readonly<Record<string, number>> = { efidisk0: 528 * 1024, tpmstate0: 4 * 1024 ** 2 };

/**
 * Attaches a disk to a slot: a new volume, an imported image, an existing volume of any owner, or a CD.
 * @throws RangeError if the text is wrong; Error if the host cannot do what it says.
 */
export function changeDisk(
  before: Configuration,
  { slot, text }: { readonly slot: string; readonly text: string },
  target: ChangeTarget,
): Configuration {
  const request = parseDisk(text);
  const put = (value: string, volumes = before.volumes): Configuration => ({
    options: { ...before.options, [slot]: value },
    volumes,
  });
  switch (request.kind) {
    case "new": {
      const volume = newVolume(before, { ...request, size: FIXED_SIZES[slot] ?? request.size }, target);
      const options = new Map([...request.options].filter(([key]) => key !== "format"));
      return put(formatDisk(volume.volid, options, volume.size), [...before.volumes, volume]);
    }
    case "volume": {
      const volume = findVolume(before.volumes, target.host, request.volume);
      if (volume === undefined) {
        throw new Error(`volume '${request.volume}' does not exist`);
      }
      return put(formatDisk(volume.volid, request.options, volume.size));
    }
    case "cdrom": {
      if (request.volume !== "none" && !isCd(before, request.volume, target)) {
        throw new Error(`volume '${request.volume}' does not exist`);
      }
      return put(formatDisk(request.volume, request.options));
    }
    case "cloud-init": {
      const storage = findStorageFor(target, request.storage, "images");
      const volume = cloudInitVolume(storage, target);
      const option = `${volume.volid},media=cdrom`;
      if (findVolume(before.volumes, target.host, volume.volid) === undefined)
        return put(option, [...before.volumes, volume]);
      if (before.options[slot] === option) return before;
      const path = volumePath(storage, "images", volume.volid.slice(storage.name.length + 1));
      throw new Error(`disk image '${path}' already exists`);
    }
    default:
      return request satisfies never;
  }
}

/**
 * Completes a change for the volumes that left or entered a slot. The machine's own volume becomes `unusedN` when it is
 * detached, and is destroyed when that entry is deleted. Another owner's volume leaves no entry, and a cloud-init
 * drive is destroyed at once.
 */
export function trackUnusedDisks(
  before: Configuration,
  after: Configuration,
  { host, vmid }: ChangeTarget,
): Configuration {
  const slots = [...mapVolumes(after.options)];
  const attached = new Set(slots.flatMap(([slot, volid]) => (isUnusedSlot(slot) ? [] : [volid])));
  const options = Object.fromEntries(
    Object.entries(after.options).filter(([key, value]) => !(isUnusedSlot(key) && attached.has(value))),
  );
  let { volumes } = after;
  for (const [slot, volid] of mapVolumes(before.options)) {
    const volume = findVolume(volumes, host, volid);
    if (volume?.vmid !== vmid || slots.some(([, kept]) => kept === volid)) continue;
    let index = 0;
    while (`unused${index}` in options) index++;
    if (isUnusedSlot(slot) || isCloudInit(volume)) volumes = volumes.filter((other) => other !== volume);
    else options[`unused${index}`] = volid;
  }
  return { options, volumes };
}

/** Proxmox deletes a volume even while it is attached, and the machine's next start fails. */
export function assertVolumesExist({ options, volumes }: Configuration, host: string): void {
  for (const [slot, volid] of mapVolumes(options)) {
    if (isUnusedSlot(slot) || !volid.includes(":") || options[slot]?.includes("media=cdrom") === true)
      continue;
    if (findVolume(volumes, host, volid) === undefined) throw new Error(`volume '${volid}' does not exist`);
  }
}

function newVolume(
  { volumes }: Configuration,
  request: Extract<DiskRequest, { readonly kind: "new" }>,
  target: ChangeTarget,
): VolumeRecord {
  const { host, vmid } = target;
  const storage = findStorageFor(target, request.storage, "images");
  const image =
    request.importFrom === undefined ? undefined : importSource(volumes, request.importFrom, target);
  const size = request.size > 0 ? request.size : image?.size;
  if (size === undefined) throw new RangeError("a disk of 0 GiB needs an image to import from");
  // A file keeps its format where the storage has files; block devices are raw.
  const format = storage.type === "dir" && image?.format === "qcow2" ? "qcow2" : "raw";
  return {
    host,
    isShared: storage.isShared,
    volid: freeDiskName(selectOnHost(volumes, host), storage, { vmid, format }),
    content: "images",
    format,
    size: Math.max(size, image?.size ?? 0),
    ...(image?.content === "import" ? { importedFrom: image.volid } : {}),
    ...(image?.talos === undefined ? {} : { talos: image.talos }),
    ...(image?.guestAgent === true ? { guestAgent: true } : {}),
    vmid,
    created: Math.floor(Date.now() / 1000),
  };
}

function importSource(
  volumes: readonly VolumeRecord[],
  volid: string,
  { host, settings }: ChangeTarget,
): VolumeRecord {
  const image = findVolume(volumes, host, volid);
  if (image === undefined) {
    const storage = findStorage(settings, storageOf(volid));
    throw new Error(`failed to stat '${volumePath(storage, "import", volid.replace(/^.*\//, ""))}'`);
  }
  if (image.content === "iso") {
    throw new RangeError(`${volid} has wrong type 'iso' - needs to be 'images' or 'import'`);
  }
  return image;
}

/** An ISO image, or the cloud-init drive that the machine already has. */
function isCd({ volumes }: Configuration, volid: string, { host, vmid }: ChangeTarget): boolean {
  return (
    findVolume(volumes, host, volid)?.content === "iso" ||
    new RegExp(`:(${vmid}/)?vm-${vmid}-cloudinit(\\.\\w+)?$`).test(volid)
  );
}

/** @throws Error with the Proxmox message */
export function findStorage({ storages, hasAnyHardware }: HypervisorSettings, name: string): StorageSettings {
  const storage = storages.find((candidate) => candidate.name === name);
  if (storage === undefined && hasAnyHardware === true) return { name, type: "lvmthin", content: ["images"] };
  if (storage === undefined) throw new Error(`storage '${name}' does not exist`);
  return storage;
}

function findStorageFor({ settings }: ChangeTarget, name: string, content: StorageContent): StorageSettings {
  const storage = findStorage(settings, name);
  if (!storage.content.includes(content)) throw new Error(`storage '${name}' does not support vm images`);
  return storage;
}
