import { ApiError, parameterError } from "../api/api-error.ts";
import { type Input, requiredText } from "../api/input.ts";
import { type Call, type Route, onMachine } from "../api/route.ts";
import { findStorage } from "../config/disk-change.ts";
import { formatDisk, parseDisk } from "../config/disk.ts";
import { parseSize } from "../config/size.ts";
import type { Datacenter } from "../datacenter.ts";
import type { VmRecord, VolumeRecord } from "../inventory/record.ts";
import { findVolume, freeDiskName, selectOnHost } from "../inventory/volumes.ts";
import { parseVmId } from "./parameters.ts";
import { reassignDisk } from "./reassign-disk.ts";

const SIZE = /^\+?\d+(\.\d+)?[KMGT]?$/;

interface SlotDisk {
  readonly slot: string;
  readonly volume: VolumeRecord;
  readonly options: ReadonlyMap<string, string>;
}

/** Changes of one disk. Only a data disk is limited to its size; it grows at the machine's next start. */
export function diskRoutes(datacenter: Datacenter): readonly Route[] {
  const { fleet, tasks, power, file, settings } = datacenter;
  const machineOf = ({ path }: Call): VmRecord => fleet.unlocked(path("host"), parseVmId(path("vmid")));
  const diskOf = (vm: VmRecord, input: Input): SlotDisk => {
    const slot = requiredText(input, "disk");
    const disk = parseDisk(vm.options[slot] ?? "none");
    const volume = disk.kind === "volume" ? findVolume(file.state.volumes, vm.host, disk.volume) : undefined;
    if (disk.kind !== "volume" || volume === undefined) {
      throw new Error(`disk '${slot}' does not exist`);
    }
    return { slot, volume, options: disk.options };
  };
  const replace = async (vm: VmRecord, { slot, volume, options }: SlotDisk, changed: VolumeRecord) => {
    file.state.volumes = file.state.volumes.map((other) => (other === volume ? changed : other));
    vm.options = { ...vm.options, [slot]: formatDisk(changed.volid, options, changed.size) };
    await file.save();
  };
  return [
    {
      method: "PUT",
      path: "nodes/:host/qemu/:vmid/resize",
      permission: onMachine("VM.Config.Disk"),
      handle: (call) => {
        const [host, vmid] = [call.path("host"), parseVmId(call.path("vmid"))];
        const size = requiredText(call.input, "size");
        requiredText(call.input, "disk");
        if (!SIZE.test(size)) throw parameterError({ size: "value does not match the regex pattern" });
        return tasks.begin({ host, type: "resize", id: String(vmid), user: call.user }, () =>
          power.queue.run(vmid, async () => {
            const vm = machineOf(call);
            const disk = diskOf(vm, call.input);
            await replace(vm, disk, { ...disk.volume, size: newSize(size, disk.volume.size) });
          }),
        );
      },
    },
    {
      method: "POST",
      path: "nodes/:host/qemu/:vmid/move_disk",
      permission: onMachine("VM.Config.Disk"),
      handle: (call) => {
        if (call.input.has("target-vmid")) return reassignDisk(datacenter, call);
        const vm = machineOf(call);
        diskOf(vm, call.input);
        const storage = requiredText(call.input, "storage");
        const target = findStorage(settings, storage);
        if (!target.content.includes("images")) {
          throw new ApiError(500, `storage '${storage}' does not support vm images`);
        }
        return tasks.begin({ host: vm.host, type: "qmmove", id: String(vm.vmid), user: call.user }, () =>
          power.queue.run(vm.vmid, async () => {
            const disk = diskOf(vm, call.input);
            const onHost = selectOnHost(file.state.volumes, vm.host);
            const volid = freeDiskName(onHost, target, { vmid: vm.vmid, format: disk.volume.format });
            await replace(vm, disk, { ...disk.volume, volid, host: vm.host, isShared: target.isShared });
          }),
        );
      },
    },
  ];
}

/** Bytes after a resize to an absolute size, or by +N. */
function newSize(text: string, current: number): number {
  const given = parseSize(text.replace(/^\+/, "")) ?? 0;
  const size = text.startsWith("+") ? current + given : given;
  if (size < current) throw new Error("shrinking disks is not supported");
  return size;
}
