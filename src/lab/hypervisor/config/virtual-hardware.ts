import { randomUUID } from "node:crypto";
import { basename } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { VirtualDisk, VirtualHardware } from "../../machine/machine.ts";
import type { VmRecord, VolumeRecord } from "../inventory/record.ts";
import type { StateFile } from "../inventory/state-file.ts";
import { findVolume, isCloudInit } from "../inventory/volumes.ts";
import type { HypervisorSettings } from "../settings.ts";
import { isUnusedSlot, mapVolumes } from "./disk.ts";
import { bootOrder } from "./machine-config.ts";
import { parseProperties } from "./property-string.ts";

/** The Proxmox API has no option for this, so the client sets a tag. */
export function runsInQemu({ options }: Pick<VmRecord, "options">): boolean {
  return (options["tags"] ?? "").split(";").includes("castle.qemu");
}

/**
 * The devices of a machine that runs in QEMU. Each volume gets a file when it is first used, which the caller has to save.
 * @throws RangeError for a disk on a bus that the lab lacks
 */
export function assignHardware(
  vm: VmRecord,
  file: StateFile,
  { diskImages = [] }: Pick<HypervisorSettings, "diskImages">,
): VirtualHardware {
  const { options, host } = vm;
  const locate = (volume: VolumeRecord) => {
    if (volume.vmid === vm.vmid && volume.image === undefined) volume.file ??= randomUUID();
    else volume.image ??= randomUUID();
    return file.locateVolume(volume) ?? "";
  };
  const files = new Map<string, string>();
  const disks: VirtualDisk[] = [];
  for (const [slot, volid] of mapVolumes(options)) {
    const volume = findVolume(file.state.volumes, host, volid);
    if (volume?.content !== "images" || isUnusedSlot(slot) || isCloudInit(volume)) continue;
    files.set(slot, locate(volume));
    if (/^(efidisk|tpmstate)/.test(slot)) continue;
    if (!/^(scsi|virtio)/.test(slot))
      throw new RangeError(`${slot}: the lab's QEMU machines have only SCSI and VirtIO disks`);
    const properties = parseProperties(options[slot] ?? "", "file");
    const [bootIndex, { importedFrom }] = [bootOrder(options).indexOf(slot), volume];
    disks.push({
      slot,
      file: locate(volume),
      size: volume.size,
      serial: properties.get("serial"),
      wwn: properties.get("wwn"),
      ssd: properties.get("ssd") === "1",
      bootIndex: bootIndex === -1 ? undefined : bootIndex,
      findImage: importedFrom === undefined ? undefined : () => findDiskImage(diskImages, importedFrom),
    });
  }
  return {
    uuid: parseProperties(options["smbios1"] ?? "").get("uuid") ?? "",
    cpu: parseProperties(options["cpu"] ?? "kvm64", "cputype").get("cputype") ?? "kvm64",
    machine: options["machine"]?.includes("q35") === true ? "q35" : "pc",
    disks,
    cloudInitSlot: [...mapVolumes(options)].find(([, volid]) => /vm-\d+-cloudinit/.test(volid))?.[0],
    efiDisk: options["bios"] === "ovmf" ? files.get("efidisk0") : undefined,
    tpm: files.get("tpmstate0"),
  };
}

/** @throws CastleError machine/no-image */
function findDiskImage(images: NonNullable<HypervisorSettings["diskImages"]>, volid: string): string {
  const name = basename(volid).replace(/\.\w+$/, "");
  const found = images.find((image) => image.name === name);
  if (found !== undefined) return found.file;
  throw new CastleError("machine/no-image", {
    message: `The lab has no disk image ${name}`,
    hint: "castle up",
  });
}
