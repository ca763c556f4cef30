import { statfs } from "node:fs/promises";
import { ApiError, parameterError } from "../api/api-error.ts";
import { requiredInteger, requiredText } from "../api/input.ts";
import { type Call, type Route, onStorage } from "../api/route.ts";
import { findStorage } from "../config/disk-change.ts";
import { parseSize } from "../config/size.ts";
import type { Datacenter } from "../datacenter.ts";
import type { VolumeRecord } from "../inventory/record.ts";
import { findVolume, storageOf, volumePath } from "../inventory/volumes.ts";
import type { StorageSettings } from "../settings.ts";

/** Either privilege allows reading a storage and its content. */
const READ = ["Datastore.Audit", "Datastore.AllocateSpace"] as const;

export function storageRoutes(datacenter: Datacenter): readonly Route[] {
  const { settings, file, tasks } = datacenter;
  const named = ({ path }: Call) => findStorage(settings, path("storage"));
  const volidOf = (call: Call): string => {
    const { name } = named(call);
    const volume = call.path("volume");
    const volid = volume.includes(":") ? volume : `${name}:${volume}`;
    if (storageOf(volid) !== name)
      throw new ApiError(500, `storage ID mismatch (${storageOf(volid)} != ${name})`);
    return volid;
  };
  return [
    {
      method: "GET",
      path: "storage",
      handle: ({ access }) =>
        settings.storages
          .filter(({ name }) => access.allowsAny(`/storage/${name}`, ...READ))
          .map(({ name, type, isSparse }) => ({
            storage: name,
            type,
            ...(isSparse === true && { sparse: 1 }),
          })),
    },
    {
      method: "GET",
      path: "nodes/:host/storage",
      handle: async ({ input, access }) => {
        const content = input.get("content")?.split(",");
        const name = input.get("storage");
        const space = await spaceOf(datacenter.stateFolder);
        return settings.storages
          .filter((storage) => access.allowsAny(`/storage/${storage.name}`, ...READ))
          .filter((storage) => name === undefined || storage.name === name)
          .filter(
            (storage) => content === undefined || storage.content.some((type) => content.includes(type)),
          )
          .map((storage) => ({ ...describeStorage(storage), ...space }));
      },
    },
    {
      method: "GET",
      path: "nodes/:host/storage/:storage/status",
      permission: onStorage(...READ),
      handle: async (call) => ({
        ...describeStorage(named(call)),
        ...(await spaceOf(datacenter.stateFolder)),
      }),
    },
    {
      method: "GET",
      path: "nodes/:host/storage/:storage/content",
      permission: onStorage(...READ),
      handle: (call) => {
        const { path, input } = call;
        const { name, isShared = false } = named(call);
        const content = input.get("content");
        return [...file.state.volumes, ...datacenter.replication.replicas]
          .filter((volume) => (isShared || volume.host === path("host")) && storageOf(volume.volid) === name)
          .filter((volume) => content === undefined || volume.content === content)
          .map(describeVolume);
      },
    },
    {
      method: "GET",
      path: "nodes/:host/storage/:storage/content/:volume+",
      handle: (call) => {
        const volid = volidOf(call);
        call.access.assertAllowsAny(`/storage/${storageOf(volid)}`, "Datastore.Allocate", ...READ);
        const volume = findVolume(file.state.volumes, call.path("host"), volid);
        if (volume === undefined) {
          throw new ApiError(500, `volume_size_info on '${volid}' failed - no format`);
        }
        const path = volumePath(named(call), volume.content, volid.replace(/^[^:]*:(import\/|iso\/)?/, ""));
        return { path, format: volume.format, size: volume.size, used: volume.size };
      },
    },
    {
      method: "POST",
      path: "nodes/:host/storage/:storage/content",
      permission: onStorage("Datastore.AllocateSpace"),
      handle: (call) => allocate(datacenter, named(call), call),
    },
    {
      method: "DELETE",
      path: "nodes/:host/storage/:storage/content/:volume+",
      permission: onStorage("Datastore.Allocate"),
      handle: (call) => {
        const volid = volidOf(call);
        const host = call.path("host");
        const request = { host, type: "imgdel", id: storageOf(volid), user: call.user };
        // A volume that does not exist counts as deleted.
        return tasks.begin(request, async () => {
          datacenter.replication.free(host, volid);
          const doomed = findVolume(file.state.volumes, host, volid);
          file.state.volumes = file.state.volumes.filter((volume) => volume !== doomed);
          await file.save();
        });
      },
    },
  ];
}

/** Creates an empty volume. The machine that owns it need not exist. */
async function allocate(
  { file }: Datacenter,
  storage: StorageSettings,
  { path, input }: Call,
): Promise<string> {
  const [host, vmid, filename] = [
    path("host"),
    requiredInteger(input, "vmid"),
    requiredText(input, "filename"),
  ];
  const size = parseSize(requiredText(input, "size").replace(/\d$/, "$&K"));
  if (size === undefined) throw parameterError({ size: "value does not match the regex pattern" });
  const isFile = storage.type === "dir";
  if (!(isFile ? /^[\w.-]+\.(raw|qcow2)$/ : new RegExp(`^vm-${vmid}-[\\w.-]+$`)).test(filename)) {
    throw new ApiError(500, `unable to parse volume filename '${filename}'`);
  }
  const name = isFile ? `${vmid}/${filename}` : filename;
  const volid = `${storage.name}:${name}`;
  if (findVolume(file.state.volumes, host, volid) !== undefined) {
    throw new ApiError(500, `disk image '${volumePath(storage, "images", name)}' already exists`);
  }
  const format = volid.endsWith(".qcow2") ? "qcow2" : "raw";
  const created = Math.floor(Date.now() / 1000);
  file.state.volumes = [
    ...file.state.volumes,
    { host, isShared: storage.isShared, volid, content: "images", format, size, vmid, created },
  ];
  await file.save();
  return volid;
}

function describeStorage({ name, type, content, isShared = false }: StorageSettings): object {
  return { storage: name, type, content: content.join(","), active: 1, enabled: 1, shared: Number(isShared) };
}

function describeVolume({ volid, content, format, size, vmid, created }: VolumeRecord): object {
  return { volid, content, format, size, ctime: created, ...(vmid === undefined ? {} : { vmid }) };
}

/** Real numbers of the file system that the machines' disks are on. */
async function spaceOf(folder: string): Promise<object> {
  const { bsize, blocks, bfree, bavail } = await statfs(folder);
  const total = blocks * bsize;
  const used = (blocks - bfree) * bsize;
  return { total, used, avail: bavail * bsize, used_fraction: total === 0 ? 0 : used / total };
}
