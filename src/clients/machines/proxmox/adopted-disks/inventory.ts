import type { Castle, CastleNode } from "../../../../spec/castle.ts";
import { getAt, getList } from "../../../../spec/config-tree.ts";
import { listUserPatches } from "../../../../spec/patch-translation.ts";
import type { AdoptedDisk } from "../../disks.ts";
import type { Machine } from "../../provider.ts";
import { hasAdoptedDisks, listOwnDataDisks, listOwnDisks } from "../disk-settings.ts";
import { parseParts, readDiskSize } from "../option-parts.ts";
import { findOwnMachine } from "../ownership.ts";
import type { MachineOptions, ProxmoxQuery, Guest } from "../proxmox-client.ts";

/*
 * Proxmox destroys a disk with the VM that owns it. While a node has no machine, its adopted disks therefore belong to a
 * holder, a protected VM that never starts. Each node has its own, because Proxmox reassigns disks only within a host.
 */

export interface Holder extends Machine {
  readonly node: string;
}

const HOLDER_OFFSET = 9_000_000;
const MAX_VM_ID = 999_999_999;

export interface NodeHolderSpec {
  readonly vmid: number;
  readonly name: string;
  readonly tag: string;
  readonly description: string;
}

export function specifyNodeHolder({ name: castle }: Castle, { name, vmid }: CastleNode): NodeHolderSpec {
  return {
    vmid: vmid + (vmid + HOLDER_OFFSET > MAX_VM_ID ? -HOLDER_OFFSET : HOLDER_OFFSET),
    name: `${name}.${castle}.storage`,
    tag: `storage.${castle}.${name}`,
    description: `Owns the data disks of ${name} in the castle ${castle}. Do not start or delete this VM.`,
  };
}

/** Found by their tags, which Proxmox also lists for a host that is offline. */
export async function listHolders({ castle, client, signal }: ProxmoxQuery): Promise<readonly Holder[]> {
  const prefix = `storage.${castle.name}.`;
  return (await client.machines(signal)).flatMap((machine) => {
    const node = machine.tags.find((tag) => tag.startsWith(prefix))?.slice(prefix.length);
    return node === undefined ? [] : { ...machine, node };
  });
}

/** The cluster as Terraform creates it: a machine that gets its disks from a holder has none yet, and stays off. */
export function omitHeldDisks(castle: Castle, holders: readonly Holder[]): Castle {
  const nodes = castle.nodes.map((node) =>
    holders.some((holder) => holder.node === node.name) ? { ...node, disks: [], awaitsDisks: true } : node,
  );
  return { ...castle, nodes };
}

export interface DiskOwner {
  readonly node: CastleNode;
  readonly machine: Guest;
  readonly options: Readonly<Record<string, string>>;
  /** Those of its data disks, such as scsi1. */
  readonly slots: readonly string[];
}

/** The machines of these nodes that have disks to keep, with the slots. Leaves out hosts that are offline. */
export async function listDiskOwners(
  { castle, client, signal }: ProxmoxQuery,
  nodes: readonly CastleNode[],
): Promise<readonly DiskOwner[]> {
  const [hosts, machines] = await Promise.all([client.hosts(signal), client.machines(signal)]);
  const owners = nodes.map(async (node) => {
    const machine = findOwnMachine(machines, castle, node);
    if (machine === undefined || !hasAdoptedDisks(machine.tags)) return [];
    if (hosts.get(machine.host) !== "online" || movesSystemVolumes(castle, node)) return [];
    const options = await client.options(machine, "next", signal);
    const slots = listOwnDataDisks(options, node.vmid);
    return slots.length === 0 ? [] : { node, machine, options, slots };
  });
  return (await Promise.all(owners)).flat();
}

/** Talos finds its own volumes on any disk, so a new machine would start with the old etcd member and kubelet. */
function movesSystemVolumes(castle: Castle, node: CastleNode): boolean {
  return listUserPatches(castle, node).some(({ content }) => {
    if (getAt(content, "kind") === "VolumeConfig" && getAt(content, "name") !== "IMAGECACHE") {
      const match = getAt(content, "provisioning.diskSelector.match");
      return typeof match === "string" && !/^\s*system_disk\s*(&&[^|]*)?$/.test(match);
    }
    return getList(content, "machine.disks")
      .flatMap((disk) => getList(disk, "partitions"))
      .some((partition) => /^\/var\/lib\/(etcd|kubelet)\/?$/.test(String(getAt(partition, "mountpoint"))));
  });
}

/** Those on machines and on holders. Leaves out hosts that are offline. */
export async function listAdoptedDisks(query: ProxmoxQuery): Promise<readonly AdoptedDisk[]> {
  const { castle, client, signal } = query;
  const [hosts, holders, owners] = await Promise.all([
    client.hosts(signal),
    listHolders(query),
    listDiskOwners(query, castle.nodes),
  ]);
  const held = holders
    .filter(({ host }) => hosts.get(host) === "online")
    .map(async (holder) => {
      const options = await client.options(holder, "next", signal);
      return describeDisks(holder.node, holder, options, listOwnDisks(options, holder.vmid));
    });
  return [
    ...owners.flatMap(({ node, machine, options, slots }) =>
      describeDisks(node.name, machine, options, slots),
    ),
    ...(await Promise.all(held)).flat(),
  ];
}

function describeDisks(
  node: string,
  { host }: Machine,
  options: MachineOptions,
  slots: readonly string[],
): readonly AdoptedDisk[] {
  return slots.map((key) => {
    const option = options[key] ?? "";
    return {
      node,
      host,
      key,
      volume: parseParts(option).get("file") ?? "",
      size: Math.ceil(readDiskSize(option)),
    };
  });
}
