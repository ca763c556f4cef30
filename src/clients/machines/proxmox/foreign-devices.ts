import { isFailure } from "../../../support/errors/failure.ts";
import type { Report } from "../../../support/journal/step.ts";
import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import type { ExtraDisk } from "../disks.ts";
import type { ForeignDevice } from "../plan.ts";
import type { Machine } from "../provider.ts";
import { isCloudInitDrive } from "./cloud-init.ts";
import { findDataDisks, findSystemDisk } from "./disk-settings.ts";
import { listSettings } from "./machine-settings.ts";
import { findCard, parseParts } from "./option-parts.ts";
import { ownershipTag } from "../../../formats/proxmox/tags.ts";
import type { MachineOptions, ProxmoxClient, ProxmoxQuery } from "./proxmox-client.ts";
import type { MachineSpec } from "./setting.ts";
import { findStorageSlot } from "./storage/disk.ts";
import { EFI_DISK, TPM_DISK } from "./virtual-machine.ts";

const DISK = /^(ide|sata|scsi|virtio|efidisk|tpmstate|unused)\d+$/;
const OTHER_DEVICE = /^(net|hostpci|usb|serial|parallel|audio|rng|virtiofs)\d+$/;

interface ListContext {
  readonly report: Report;
  readonly signal: AbortSignal | undefined;
}

export function listForeignDevices(spec: MachineSpec, options: MachineOptions): readonly ForeignDevice[] {
  const own = new Set([
    ...listSettings(spec, options).map(({ key }) => key),
    ...findDataDisks(options, spec.node).values(),
    findStorageSlot(options),
    findCard(options, spec.node.mac),
  ]);
  return (
    Object.entries(options)
      .filter(([key]) => (DISK.test(key) || OTHER_DEVICE.test(key)) && !own.has(key))
      // Nobody added these to an adopted machine: they are what it boots with.
      .filter(
        ([key, value]) =>
          !hasAdoptedMachine(spec.node) ||
          !(value.includes("media=cdrom") || [EFI_DISK, TPM_DISK].includes(key)),
      )
      .sort(([one], [other]) => (one < other ? -1 : 1))
      .map(([key, value]) => ({ node: spec.node.name, key, value }))
  );
}

/** The disks that Proxmox would destroy with the machines of these nodes, because they have a machine's ID. */
export async function findExtraDisks(
  { castle, client, signal }: ProxmoxQuery,
  nodes: readonly Pick<Machine, "name" | "vmid">[],
  report: Report,
): Promise<readonly ExtraDisk[]> {
  const [hosts, machines] = await Promise.all([client.hosts(signal), client.machines(signal)]);
  const listings = machines
    .filter(({ host, tags }) => hosts.get(host) === "online" && tags.includes(ownershipTag(castle.name)))
    // The spec may already have another VM ID for a node.
    .filter(({ vmid }, _, tagged) =>
      nodes.some(
        (node) =>
          vmid ===
          (tagged.find((one) => one.vmid === node.vmid) ?? tagged.find((one) => one.name === node.name))
            ?.vmid,
      ),
    )
    .sort((one, other) => one.vmid - other.vmid)
    .map((machine) => listExtraDisks(client, machine, { report, signal }));
  return (await Promise.all(listings)).flat();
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
    if ([findSystemDisk(next), EFI_DISK, TPM_DISK].includes(key ?? "") || isCloudInitDrive(volume)) return [];
    return [{ node: machine.name, volume, ...(key === undefined ? {} : { key }) }];
  });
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
