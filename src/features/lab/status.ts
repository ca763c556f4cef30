import { ImageStore } from "../../clients/registry/image-store.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import {
  assertLabReadable,
  hasOnlyKeptData,
  labExists,
  listMachinesOnDisk,
} from "../../cluster/hypervisor/lab.ts";
import { findLab } from "../../lab/daemon/launch.ts";
import { readSettings } from "../../lab/daemon/settings.ts";
import type { LabFolders } from "../../lab/folders.ts";
import { resolveLabFolders } from "./find-lab.ts";
import type { UplinkSettings } from "../../formats/lab-settings.ts";
import type { OperationResponse } from "../../lab/daemon/control-protocol.ts";
import type { LabDescriptor } from "../../lab/descriptor.ts";

export interface StoppedLab {
  readonly lab: string;
  readonly up: false;
  /** The folder with its state. */
  readonly folder: string;
  /** The number of machines whose disks are kept. */
  readonly keptMachines: number;
  /** What remains on this host: only kept data such as its data disks, other files or processes, or nothing. */
  readonly remains: "data" | "files" | "nothing";
}

export interface RunningLabStatus
  extends Pick<LabDescriptor, "network" | "hosts">,
    Omit<OperationResponse<"status">, "name"> {
  readonly lab: string;
  readonly up: true;
  readonly endpoint: string;
  readonly uplink: (UplinkSettings & { readonly cacheBytes: number }) | undefined;
}

export async function readLabStatus(
  context: HostContext,
  file: string,
  name: string | undefined,
): Promise<RunningLabStatus | StoppedLab> {
  const folders = await resolveLabFolders(context, file, name);
  const running = await findLab(folders);
  if (running === undefined) return readStoppedLab(context, folders);
  const { machines, memory, forwards, pid } = await running.control.call("status", {});
  const { api, network, hosts } = running.descriptor;
  const settings = (await readSettings(folders))?.uplink;
  const uplink = settings && { ...settings, cacheBytes: await new ImageStore(settings.cache).measure() };
  return {
    lab: folders.lab,
    up: true as const,
    pid,
    endpoint: api.endpoint,
    network,
    hosts,
    machines,
    memory,
    forwards,
    uplink,
  };
}

async function readStoppedLab(context: HostContext, folders: LabFolders): Promise<StoppedLab> {
  await assertLabReadable(context, folders, 3);
  const { lab, state } = folders;
  const [machines, exists] = await Promise.all([listMachinesOnDisk(folders), labExists(context, lab)]);
  const left = (await hasOnlyKeptData(context, lab)) ? "data" : "files";
  return { lab, up: false, folder: state, keptMachines: machines.length, remains: exists ? left : "nothing" };
}
