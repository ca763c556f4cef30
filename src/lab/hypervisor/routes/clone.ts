import { randomUUID } from "node:crypto";
import { ApiError, parameterError } from "../api/api-error.ts";
import { requiredInteger } from "../api/input.ts";
import { type Call, type Route, onMachine } from "../api/route.ts";
import { changeConfiguration } from "../config/change.ts";
import { assertAllocateAccess } from "../config/config-access.ts";
import { findStorage } from "../config/disk-change.ts";
import { formatDisk, isDiskSlot, parseDisk } from "../config/disk.ts";
import type { Configuration } from "../config/configuration.ts";
import { formatCard, parseCard } from "../config/network-card.ts";
import type { Datacenter } from "../datacenter.ts";
import { type VmRecord, newRecord } from "../inventory/record.ts";
import { cloudInitVolume, findVolume, freeDiskName, selectOnHost, storageOf } from "../inventory/volumes.ts";
import type { StorageSettings } from "../settings.ts";
import { assertValidVmId, parseVmId } from "./parameters.ts";

export function cloneRoutes(datacenter: Datacenter): readonly Route[] {
  return [
    {
      method: "POST",
      path: "nodes/:host/qemu/:vmid/clone",
      permission: onMachine("VM.Clone"),
      handle: (call) => clone(datacenter, call),
    },
    {
      method: "POST",
      path: "nodes/:host/qemu/:vmid/template",
      permission: onMachine("VM.Allocate"),
      handle: async ({ path, user }) => {
        const { fleet, power, tasks, file } = datacenter;
        const vm = fleet.unlocked(path("host"), parseVmId(path("vmid")));
        if (await power.isOn(vm.vmid))
          throw new ApiError(400, "you can't convert a running VM to a template");
        return tasks.begin({ host: vm.host, type: "qmtemplate", id: String(vm.vmid), user }, async () => {
          vm.template = true;
          vm.options = { ...vm.options, template: "1" };
          await file.save();
        });
      },
    },
  ];
}

async function clone(datacenter: Datacenter, { path, input, user, access }: Call): Promise<string> {
  const { fleet, tasks, power, settings, file } = datacenter;
  const host = path("host");
  const source = fleet.unlocked(host, parseVmId(path("vmid")));
  const vmid = requiredInteger(input, "newid");
  assertValidVmId(vmid);
  assertAllocateAccess(access, vmid);
  const pool = input.get("pool");
  if (pool) throw parameterError({ pool: `pool '${pool}' does not exist` });
  assertSameHost(host, input.get("target"));
  if (source.everStarted) {
    throw new ApiError(400, `VM ${source.vmid} has been started: this lab clones only machines without data`);
  }
  const wanted = input.get("storage");
  const copied = copyConfiguration(source, { options: {}, volumes: file.state.volumes }, vmid, (volid) =>
    findStorage(settings, wanted ?? storageOf(volid)),
  );
  const named = new Map([...input].filter(([key]) => ["name", "description"].includes(key)));
  const { options, volumes } = changeConfiguration(copied, named, { vmid, host, settings });
  const vm: VmRecord = { ...newRecord(vmid, host), options, lock: "clone" };
  await fleet.reserve(vm, volumes);
  return tasks.begin({ host, type: "qmclone", id: String(source.vmid), user }, () =>
    power.queue.run(vmid, () => fleet.complete(vm)),
  );
}

/** Storage is local to each host, so a clone must be on the same host as its source. */
function assertSameHost(host: string, target: string | undefined): void {
  if (target !== undefined && target !== host) {
    throw parameterError({
      target: `can't clone VM to node '${target}': the storages are local to '${host}'`,
    });
  }
}

function copyConfiguration(
  source: VmRecord,
  start: Configuration,
  vmid: number,
  storageFor: (volid: string) => StorageSettings,
): Configuration {
  const { template: _template, ...rest } = source.options;
  let volumes = start.volumes;
  const options: Record<string, string> = {};
  for (const [key, value] of Object.entries(rest)) {
    options[key] = value;
    if (key === "smbios1") options[key] = `uuid=${randomUUID()}`;
    if (/^net\d+$/.test(key)) options[key] = cloneCard(value);
    if (!isDiskSlot(key)) continue;
    const disk = parseDisk(value);
    if (disk.kind === "cdrom" && disk.volume.includes(`vm-${source.vmid}-cloudinit`)) {
      const drive = cloudInitVolume(storageFor(disk.volume), { host: source.host, vmid });
      volumes = [...volumes, drive];
      options[key] = value.replace(disk.volume, drive.volid);
    }
    if (disk.kind !== "volume") continue;
    const volume = findVolume(volumes, source.host, disk.volume);
    if (volume === undefined) continue;
    const onHost = selectOnHost(volumes, source.host);
    const { format } = volume;
    const volid = freeDiskName(onHost, storageFor(volume.volid), { vmid, format });
    volumes = [
      ...volumes,
      { ...volume, volid, vmid, image: undefined, created: Math.floor(Date.now() / 1000) },
    ];
    options[key] = formatDisk(volid, disk.options, volume.size);
  }
  return { options, volumes };
}

/** A clone's cards get addresses of their own. */
function cloneCard(value: string): string {
  const card = parseCard(value, () => "");
  const mac = `BC:24:11:${randomUUID().slice(0, 6).match(/../g)?.join(":").toUpperCase()}`;
  return formatCard({ ...card, mac });
}
