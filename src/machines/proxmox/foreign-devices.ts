import { isFailure } from "../../errors/failure.ts";
import type { Report } from "../../journal/step.ts";
import { findDataDisks, isCloudInitDrive } from "./disk-settings.ts";
import { listSettings } from "./machine-settings.ts";
import { parseParts } from "./option-parts.ts";
import type { Machine, MachineOptions, ProxmoxClient } from "./proxmox-client.ts";
import type { MachineSpec } from "./setting.ts";
import { EFI_DISK, SYSTEM_DISK, TPM_DISK } from "./virtual-machine.ts";
import { findStorageSlot } from "./storage/disk.ts";

const DISK = /^(ide|sata|scsi|virtio|efidisk|tpmstate|unused)\d+$/;
const OTHER_DEVICE = /^(net|hostpci|usb|serial|parallel|audio|rng|virtiofs)\d+$/;

/** A device of a machine that castle did not add. */
export interface ForeignDevice {
  readonly node: string;
  /** The Proxmox option, for example scsi1. */
  readonly key: string;
  readonly value: string;
}

/** A data disk, from the spec or not, that Proxmox destroys with the machine because it has the machine's id. */
export interface ExtraDisk {
  readonly node: string;
  readonly volume: string;
  /** The option that refers to it, for example scsi1 or unused0; undefined: none does. */
  readonly key?: string;
}

interface ListContext {
  readonly report: Report;
  readonly signal: AbortSignal;
}

export function listForeignDevices(spec: MachineSpec, options: MachineOptions): readonly ForeignDevice[] {
  const own = new Set([
    ...listSettings(spec, options).map(({ key }) => key),
    ...findDataDisks(options).values(),
    findStorageSlot(options),
  ]);
  return Object.entries(options)
    .filter(([key]) => (DISK.test(key) || OTHER_DEVICE.test(key)) && !own.has(key))
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([key, value]) => ({ node: spec.node.name, key, value }));
}

export async function listExtraDisks(
  client: ProxmoxClient,
  machine: Machine,
  context: ListContext,
): Promise<readonly ExtraDisk[]> {
  const [next, current, stored] = await Promise.all([
    client.options(machine, "next", context.signal),
    client.options(machine, "current", context.signal),
    listStoredDisks(client, machine, context),
  ]);
  const keys = new Map(
    [...Object.entries(next), ...Object.entries(current)]
      .filter(([key]) => DISK.test(key))
      .map(([key, option]) => [parseParts(option).get("file") ?? "", key]),
  );
  // The token may be unable to list the storage of a disk that is attached.
  const owned = new RegExp(`[:/](${machine.vmid}/|vm-${machine.vmid}-)[^/]+$`);
  const volumes = new Set([...stored, ...[...keys.keys()].filter((volume) => owned.test(volume))]);
  return [...volumes].sort().flatMap((volume) => {
    const key = keys.get(volume);
    if ([SYSTEM_DISK, EFI_DISK, TPM_DISK].includes(key ?? "") || isCloudInitDrive(volume)) return [];
    return [{ node: machine.name, volume, ...(key === undefined ? {} : { key }) }];
  });
}

/** For example "local-lvm:vm-100-disk-1 (scsi1 of fortress-cp-1)". */
export function describeExtraDisk({ node, volume, key }: ExtraDisk): string {
  return `${volume} (${key ?? "unattached disk"} of ${node})`;
}

/** A broken storage must not prevent the replacement of a node, so it becomes a warning. */
async function listStoredDisks(
  client: ProxmoxClient,
  machine: Machine,
  { report, signal }: ListContext,
): Promise<readonly string[]> {
  const storages = await client.storages(machine.host, signal);
  const listings = storages
    .filter(({ content, enabled }) => enabled !== false && content.split(",").includes("images"))
    .map(({ storage }) =>
      client.volumes(machine.host, storage, signal).catch((error: unknown) => {
        if (!isFailure(error)) throw error;
        const message = `Storage ${storage} may hold more disks of ${machine.name}: ${error.message}`;
        report({ type: "warning", message });
        return [];
      }),
    );
  return (await Promise.all(listings))
    .flat()
    .filter(({ vmid }) => vmid === machine.vmid)
    .map(({ volid }) => volid);
}
