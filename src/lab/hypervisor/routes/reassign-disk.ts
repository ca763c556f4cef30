import { randomUUID } from "node:crypto";
import { link, mkdir } from "node:fs/promises";
import { dirname } from "node:path";
import { exists } from "../../../support/exists.ts";
import { ApiError, parameterError } from "../api/api-error.ts";
import { requiredInteger, requiredText } from "../api/input.ts";
import type { Call } from "../api/route.ts";
import { findStorage } from "../config/disk-change.ts";
import { isDiskSlot, mapVolumes } from "../config/disk.ts";
import type { Datacenter } from "../datacenter.ts";
import type { VolumeRecord } from "../inventory/record.ts";
import { findVolume, freeDiskName, selectOnHost, storageOf } from "../inventory/volumes.ts";
import { parseVmId } from "./parameters.ts";

/** `move_disk` with `target-vmid`: the volume gets the other machine's ID, and keeps its content and options. */
export async function reassignDisk(datacenter: Datacenter, call: Call): Promise<string> {
  const { tasks, power, file, settings } = datacenter;
  const { source, slot, target, targetSlot } = await checkRequest(datacenter, call);
  const { host, vmid } = target;
  const id = `${source.vmid}-${slot}>${vmid}-${targetSlot}`;
  return tasks.begin({ host, type: "qmmove", id, user: call.user }, () =>
    power.queue.run(source.vmid, async () => {
      const { volume } = await checkRequest(datacenter, call);
      const image = await keepContent(datacenter, volume);
      const onHost = selectOnHost(file.state.volumes, host);
      const storage = findStorage(settings, storageOf(volume.volid));
      const volid = freeDiskName(onHost, storage, { vmid, format: volume.format });
      const { [slot]: option = "", ...others } = source.options;
      source.options = others;
      target.options = { ...target.options, [targetSlot]: option.replace(volume.volid, volid) };
      const moved = { ...volume, volid, vmid, image, file: undefined };
      file.state.volumes = file.state.volumes.map((other) => (other === volume ? moved : other));
      await file.save();
    }),
  );
}

async function checkRequest({ fleet, power, file, settings }: Datacenter, { path, input, access }: Call) {
  const [slot, id] = [requiredText(input, "disk"), requiredInteger(input, "target-vmid")];
  const targetSlot = input.get("target-disk") ?? slot;
  if (!isDiskSlot(targetSlot))
    throw parameterError({ "target-disk": "the lab supports only the slot of a drive" });
  access.assertAllows(`/vms/${id}`, "VM.Config.Disk");
  const source = fleet.unlocked(path("host"), parseVmId(path("vmid")));
  const host = file.state.vms.get(id)?.host;
  if (host === undefined) throw new ApiError(500, `could not find target VM ${id}`);
  if (host !== source.host)
    throw new ApiError(500, `Both VMs need to be on the same node (${source.host} != ${host})`);
  const target = fleet.unlocked(host, id);
  const volume = findVolume(file.state.volumes, host, mapVolumes(source.options).get(slot) ?? "");
  if (volume === undefined) throw new ApiError(500, `Disk '${slot}' for VM '${source.vmid}' does not exist`);
  if (targetSlot in target.options)
    throw new ApiError(500, `Target disk key '${targetSlot}' is already in use for VM '${id}'`);
  if (settings.extras?.get(source.vmid)?.snapshots?.length)
    throw new ApiError(500, "Can't move disk used by a snapshot to another VM");
  if (isDiskSlot(slot) && (await power.isOn(source.vmid)))
    throw new ApiError(500, "Cannot move disk to another VM while the source VM is running - detach first");
  access.assertAllows(`/storage/${storageOf(volume.volid)}`, "Datastore.AllocateSpace");
  return { source, slot, target, targetSlot, volume };
}

/** A file in the machine's folder would be deleted with the machine. Saving the state removes its old name. */
async function keepContent({ file }: Datacenter, volume: VolumeRecord): Promise<string | undefined> {
  const path = file.locateVolume(volume);
  if (volume.image !== undefined || path === undefined || !(await exists(path))) return volume.image;
  const image = randomUUID();
  await mkdir(dirname(file.locateImage(image)), { recursive: true });
  await link(path, file.locateImage(image));
  return image;
}
