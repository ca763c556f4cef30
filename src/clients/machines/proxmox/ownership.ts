import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { deriveMac, derivePoolVmId, vmId } from "../../../spec/identity.ts";
import type { Machine } from "../provider.ts";
import { findCard } from "./option-parts.ts";
import type { ProxmoxClient } from "./proxmox-client.ts";
import type { StateResource } from "./state-file.ts";
import { ownershipTag } from "../../../formats/proxmox/tags.ts";

/** The machine with the node's ID, if it has the cluster's tag. */
export function findOwnMachine<Found extends Machine>(
  machines: readonly Found[],
  castle: Pick<Castle, "name">,
  node: Pick<CastleNode, "vmid">,
): Found | undefined {
  return machines.find(({ vmid, tags }) => vmid === node.vmid && tags.includes(ownershipTag(castle.name)));
}

/** Proxmox hands tags out as one string, separated by semicolons (and takes commas and spaces too). */
export function parseTags(tags: string | undefined): readonly string[] {
  return (tags ?? "").split(/[;, ]+/).filter((tag) => tag !== "");
}

/** @throws CastleError infra/foreign-machine */
export function assertOwned(castle: string, { vmid, name, host, tags }: Machine): void {
  const tag = ownershipTag(castle);
  if (tags.includes(tag)) return;
  throw new CastleError("infra/foreign-machine", {
    message: `VM ${vmid} (${name}) on ${host} does not have the tag ${tag}, so castle does not change it`,
    hint: `if it belongs to this cluster, add the tag: qm set ${vmid} --tags ${tag}`,
    details: { vmid, name, host, tags },
  });
}

export interface OwnershipQuery {
  readonly client: ProxmoxClient;
  readonly state: readonly StateResource[];
  readonly signal?: AbortSignal | undefined;
}

/**
 * Tells the cluster's machines from copies of them, which have the tag too. A clone has another ID and MAC address, and a
 * restored backup has another ID. Machines on hosts that are offline are in neither list.
 */
export async function sortTaggedMachines(
  castle: Castle,
  machines: readonly Machine[],
  { client, state, signal }: OwnershipQuery,
): Promise<{ readonly own: readonly Machine[]; readonly copies: readonly Machine[] }> {
  const hosts = await client.hosts(signal);
  const tagged = machines
    .filter(({ tags, host }) => tags.includes(ownershipTag(castle.name)) && hosts.get(host) === "online")
    .sort((one, other) => one.vmid - other.vmid);
  const isOwn = async (machine: Machine) => {
    const { vmid, name } = machine;
    const node = castle.nodes.find((listed) => listed.vmid === vmid);
    if (node?.name === name || state.some((resource) => resource.machine?.vmid === vmid)) return true;
    // A node that castle.yaml no longer lists still has the ID that its name stands for.
    if (node === undefined && !hasDerivedId(castle, machine)) return false;
    const options = await client.options(machine, "next", signal);
    return findCard(options, node?.mac ?? deriveMac(castle.name, name)) !== undefined;
  };
  const verdicts = await Promise.all(tagged.map(isOwn));
  // Proxmox lists a machine without its name until its host has reported it.
  const addName = (machine: Machine) => ({
    ...machine,
    name: machine.name || (castle.nodes.find(({ vmid }) => vmid === machine.vmid)?.name ?? ""),
  });
  return {
    own: tagged.filter((_, index) => verdicts[index]).map(addName),
    copies: tagged.filter((_, index) => !verdicts[index]),
  };
}

function hasDerivedId({ name: castle, nodes }: Castle, { name, vmid }: Machine): boolean {
  const [, pool = "", number] =
    /^(.+)-(\d+)$/.exec(name.startsWith(`${castle}-`) ? name.slice(castle.length + 1) : "") ?? [];
  const index = Number(number) - 1;
  if (pool !== "cp" && pool !== "worker") return vmid === derivePoolVmId(castle, pool) + index;
  return vmid === vmId(castle, { role: pool === "cp" ? "controlplane" : "worker", index }, nodes[0]?.vmid);
}

export function describeCopy(castle: string, { vmid, name, host }: Machine): string {
  return `VM ${vmid} (${name}) on ${host} has the tag ${ownershipTag(castle)}, but its ID, name, and MAC address are not those of a node`;
}

export function joinTags(tags: readonly string[]): string {
  return [...new Set(tags)].sort().join(";");
}

/** The notes of a new machine in a resource pool while it still lacks its tags. */
export function formatUntaggedNotes(castle: string): string {
  return `Being created for the castle ${castle}. If this note stays, run castle up.`;
}
