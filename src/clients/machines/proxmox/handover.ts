import { rm } from "node:fs/promises";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { hasAdoptedMachine, listWithEntries, type ReplacedNode } from "../../../spec/adoption.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import type { Machine, MachineMark, StateFolder } from "../provider.ts";
import { readMachine } from "./machine-changes.ts";
import { assertTaggable } from "./machine-guards.ts";
import { assertMachinesReachable } from "./offline-hosts.ts";
import { findCard } from "./option-parts.ts";
import { ADOPTED_TAG, INHERITED_TAG, ownershipTag, QEMU_TAG } from "../../../formats/proxmox/tags.ts";
import { joinTags } from "./ownership.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { listUntagged } from "./resource-pool.ts";

/* A machine is taken over and handed back by its tags alone, which a running guest does not notice. */

/** The cluster's machines. An adopted one keeps its name in Proxmox, and is listed under that of its node. */
export async function listTagged({ castle, client, signal }: ProxmoxQuery): Promise<readonly Machine[]> {
  const tagged = (await client.machines(signal)).filter(({ tags }) =>
    tags.includes(ownershipTag(castle.name)),
  );
  return tagged.map((machine) => {
    const node = castle.nodes.find(({ vmid }) => vmid === machine.vmid);
    return node !== undefined && machine.tags.includes(ADOPTED_TAG)
      ? { ...machine, name: node.name }
      : machine;
  });
}

/** A machine without any tag is not replaced: its host may be offline, or another tool has removed the tags. */
export async function listReplaced(query: ProxmoxQuery): Promise<readonly ReplacedNode[]> {
  const { castle, client, signal } = query;
  const machines = (await client.guests(signal)).filter(({ kind }) => kind === "machine");
  const found = listWithEntries(castle).map(({ name, vmid }) => ({
    name,
    machine: machines.find((one) => one.vmid === vmid),
  }));
  const unfinished = found.some(({ machine }) => machine?.tags.length === 0) ? await listUntagged(query) : [];
  return found.flatMap(({ name, machine }) => {
    if (
      machine === undefined ||
      machine.lock === "create" ||
      unfinished.some(({ vmid }) => vmid === machine.vmid)
    )
      return { name, inherits: true };
    const { tags } = machine;
    if (!tags.includes(ownershipTag(castle.name)) || tags.includes(ADOPTED_TAG)) return [];
    return { name, inherits: tags.includes(INHERITED_TAG) };
  });
}

/** @throws CastleError infra/foreign-machine */
export function tagAdopted(query: ProxmoxQuery, nodes: readonly CastleNode[]): Promise<void> {
  const marks = nodes.map((node) => ({
    ...node,
    tags: [ownershipTag(query.castle.name), hasAdoptedMachine(node) ? ADOPTED_TAG : INHERITED_TAG],
  }));
  return addMarks(query, marks);
}

/** @throws CastleError infra/host-offline, infra/foreign-machine */
export async function restoreMarks(query: ProxmoxQuery, marks: readonly MachineMark[]): Promise<void> {
  const { client, signal } = query;
  const [hosts, machines] = await Promise.all([client.hosts(signal), client.machines(signal)]);
  const existing = marks.flatMap((mark) =>
    machines.filter(({ vmid }) => vmid === mark.vmid).map(({ host }) => ({ ...mark, host })),
  );
  assertMachinesReachable(hosts, existing);
  await addMarks(query, existing);
}

/** Verifies every machine before it changes the first. */
async function addMarks(query: ProxmoxQuery, marks: readonly MachineMark[]): Promise<void> {
  const verified = [];
  for (const { name, vmid, mac, tags } of marks) {
    const machine = await readMachine(query.client, vmid, query.signal);
    if (machine === undefined || findCard(machine.current, mac) === undefined) {
      throw new CastleError("infra/foreign-machine", {
        message: `VM ${vmid} is not the machine of ${name}: it has no network card with the address ${mac}`,
        hint: `correct vmid and mac in nodes.overrides.${name}`,
      });
    }
    verified.push({ machine, tags });
  }
  for (const { machine, tags } of verified) await writeTags(query, machine, [...machine.tags, ...tags]);
}

export async function listMarks(query: ProxmoxQuery): Promise<readonly MachineMark[]> {
  const { castle } = query;
  const isCastles = (tag: string) =>
    tag === ownershipTag(castle.name) || (/^castle(\.|$)/.test(tag) && tag !== QEMU_TAG);
  return (await listTagged(query)).flatMap(({ name, vmid, tags }) => {
    const node = castle.nodes.find((one) => one.vmid === vmid);
    return node === undefined ? [] : { name, vmid, mac: node.mac, tags: tags.filter(isCastles) };
  });
}

/** @throws CastleError infra/host-offline, infra/preflight */
export async function releaseMachines(query: ProxmoxQuery, home: StateFolder): Promise<readonly string[]> {
  const { client, signal } = query;
  await assertTaggable(query);
  const own = await listMarks(query);
  await rm(home.terraform, { recursive: true, force: true });
  for (const { vmid, tags } of own) {
    const machine = await readMachine(client, vmid, signal);
    if (machine !== undefined)
      await writeTags(
        query,
        machine,
        machine.tags.filter((tag) => !tags.includes(tag)),
      );
  }
  return own.map(({ name }) => name);
}

function writeTags(
  { client, signal }: ProxmoxQuery,
  machine: Machine,
  tags: readonly string[],
): Promise<void> {
  const form = tags.length === 0 ? { delete: "tags" } : { tags: joinTags(tags) };
  return client.changeMachine(machine, { action: "config", form }, signal);
}
