import { randomUUID } from "node:crypto";
import type { DiskImage } from "../../machine/machine.ts";
import { mapVolumes } from "../config/disk.ts";
import type { VmRecord } from "./record.ts";
import type { StateFile } from "./state-file.ts";
import { findVolume } from "./volumes.ts";

/** Talos selects the data disk by its WWN, which has "castle" in hexadecimal. */
const DATA_DISK_WWN = /,wwn=0x[\da-f]*636173746c65/i;

/** The id of the volume that a machine with this configuration mounts. */
function findDataVolume(options: VmRecord["options"]): string | undefined {
  return [...mapVolumes(options)].find(([slot]) => DATA_DISK_WWN.test(options[slot] ?? ""))?.[1];
}

/** The image of a machine's data disk. A volume gets one when it is first used, and keeps it when it is moved. */
export async function assignDiskImage(
  file: StateFile,
  { host, options }: Pick<VmRecord, "host" | "options">,
): Promise<DiskImage | undefined> {
  const volume = findVolume(file.state.volumes, host, findDataVolume(options) ?? "");
  if (volume === undefined) return undefined;
  volume.image ??= randomUUID();
  await file.save();
  return { file: file.locateImage(volume.image), size: volume.size };
}
