import type { PreflightFault } from "../plan.ts";
import { findMissingImages, listImages } from "./image.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import type { Permissions, StorageResponse } from "./proxmox-responses.ts";
import type { Disk } from "./virtual-machine.ts";
import { GIB } from "../../../support/units.ts";

/** GiB that a machine writes in its first hours. Thin-provisioned storage needs only this much. */
const FIRST_USE_GIB = 6;
/** An upper bound for the size of a Talos image, even with large extensions. */
export const IMAGE_SPACE = GIB;

interface HostResources {
  readonly host: string;
  readonly storages: readonly StorageResponse[];
}

export interface HostCheck extends Omit<ProxmoxQuery, "signal"> {
  readonly permissions: Permissions;
  readonly thickPools: ReadonlySet<string>;
  readonly signal: AbortSignal | undefined;
}

export function diskFaults(
  { host, storages }: HostResources,
  { connection, thickPools }: HostCheck,
  datastore: string,
  newDisks: readonly Disk[],
): readonly PreflightFault[] {
  const storage = storages.find((candidate) => candidate.storage === datastore);
  const hint = `correct ${datastore === connection.datastore ? "hypervisor.proxmox.datastore" : "the datastore or the host under nodes"} in castle.yaml`;
  if (storage === undefined) return [{ message: noStorage(datastore, host, storages), hint }];
  if (!contentOf(storage).includes("images")) {
    const message = `datastore ${datastore} on ${host} does not allow disk images`;
    return [{ message, hint: setContent(storage, "images") }];
  }
  const wanted = newDisks
    .filter((disk) => disk.datastore === datastore)
    .reduce(
      (sum, { size, serial }) =>
        sum +
        (isThick(storage) || thickPools.has(datastore)
          ? size
          : Math.min(size, serial === undefined ? FIRST_USE_GIB : 1)),
      0,
    );
  if (storage.avail === undefined || storage.avail >= wanted * GIB) return [];
  const free = Math.floor(storage.avail / GIB);
  const message = `datastore ${datastore} on ${host} has ${free} GiB free, but the new machines there need at least ${wanted} GiB`;
  const sparse = thickPools.has(datastore)
    ? `; or let it reserve no space: pvesm set ${datastore} --sparse 1`
    : "";
  return [{ message, hint: `free up space, choose another datastore, or make the disks smaller${sparse}` }];
}

export async function imageFaults(
  { host, storages }: HostResources,
  { castle, connection: { imageDatastore }, client, signal }: HostCheck,
): Promise<readonly PreflightFault[]> {
  const images = listImages(castle).filter((image) => image.host === host);
  const storage = storages.find((candidate) => candidate.storage === imageDatastore);
  const hint = "correct hypervisor.proxmox.imageDatastore in castle.yaml";
  if (storage === undefined) return [{ message: noStorage(imageDatastore, host, storages), hint }];
  if (storage.type !== undefined && !FILE_STORAGES.has(storage.type)) {
    const fitting = storages.filter(({ type }) => FILE_STORAGES.has(type ?? ""));
    const names = fitting.map((candidate) => candidate.storage).join(", ") || "none available";
    const message = `storage ${imageDatastore} on ${host} is of type ${storage.type}, which cannot store files to import`;
    return [{ message, hint: `choose another hypervisor.proxmox.imageDatastore: ${names}` }];
  }
  if (!contentOf(storage).includes("import")) {
    const message = `storage ${imageDatastore} on ${host} does not allow the content type import`;
    return [{ message, hint: setContent(storage, "import") }];
  }
  const missing = await findMissingImages(client, images, imageDatastore, signal);
  const others = listImages(castle).filter((other) => other.host !== host);
  if (storage.shared === true && missing.some(({ id }) => others.some((other) => other.id === id))) {
    const message = `storage ${imageDatastore} on ${host} is shared, but each host downloads its own copy of the Talos image`;
    return [
      {
        message,
        hint: "set hypervisor.proxmox.imageDatastore to a storage that is not shared, such as local",
      },
    ];
  }
  const { length } = missing;
  if (storage.avail === undefined || storage.avail >= length * IMAGE_SPACE) return [];
  const free = (storage.avail / GIB).toFixed(1);
  const message = `storage ${imageDatastore} on ${host} has ${free} GiB free, but the Talos ${length === 1 ? "image needs" : "images need"} ${(length * IMAGE_SPACE) / GIB} GiB`;
  return [{ message, hint: "free up space there, or choose another hypervisor.proxmox.imageDatastore" }];
}

/** Types of storages that a file can be downloaded to. */
export const FILE_STORAGES: ReadonlySet<string> = new Set([
  "btrfs",
  "cephfs",
  "cifs",
  "dir",
  "glusterfs",
  "nfs",
]);

/** Whether the storage allocates a disk's full size on creation. */
function isThick({ type }: StorageResponse): boolean {
  return type === "lvm" || type === "iscsi" || type === "iscsidirect";
}

function noStorage(name: string, host: string, storages: readonly StorageResponse[]): string {
  const found = storages.map((storage) => storage.storage).join(", ") || "none";
  return `there is no storage ${name} on ${host}, found ${found}`;
}

function setContent(storage: StorageResponse, type: string): string {
  return `pvesm set ${storage.storage} --content ${[...contentOf(storage), type].join(",")}`;
}

export function contentOf({ content }: StorageResponse): readonly string[] {
  return content.split(",").filter((type) => type !== "");
}
