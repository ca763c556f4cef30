import type { CastleNode } from "../../spec/castle.ts";
import type { Machine } from "../provider.ts";
import { readMachine } from "./machine-changes.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import { assertOwned, joinTags, ownershipTag } from "./ownership.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";

const MAINTENANCE_TAG = "castle.maintenance";
/** The machine started with its host before the maintenance. */
const ONBOOT_TAG = "castle.onboot";

/** Proxmox lists the tags of machines on an offline host too. A copy of a machine has its tags, but not its ID. */
export async function listMaintenance({ castle, client, signal }: ProxmoxQuery): Promise<readonly Machine[]> {
  return (await client.machines(signal)).flatMap((machine) => {
    const node = castle.nodes.find(({ vmid }) => vmid === machine.vmid);
    const isMarked = [ownershipTag(castle.name), MAINTENANCE_TAG].every((tag) => machine.tags.includes(tag));
    return node !== undefined && isMarked ? { ...machine, name: node.name } : [];
  });
}

/** One request changes the tags and `onboot`, so an interruption cannot separate them. */
export async function setMaintenance(
  { castle, client, signal }: ProxmoxQuery,
  node: CastleNode,
  isOn: boolean,
): Promise<void> {
  const [machines, hosts] = await Promise.all([client.machines(signal), client.hosts(signal)]);
  const listed = machines.find(({ vmid }) => vmid === node.vmid);
  if (listed === undefined) return;
  if (hosts.get(listed.host) !== "online" && listed.tags.includes(MAINTENANCE_TAG) === isOn) return;
  await assertHostsOnline(client, { ...castle, nodes: [] }, { leaving: [node], signal });
  const machine = await readMachine(client, node.vmid, signal);
  if (machine === undefined) return;
  assertOwned(castle.name, machine);
  const { tags, next } = machine;
  if (tags.includes(MAINTENANCE_TAG) === isOn) return;
  const startsWithHost = isOn ? next["onboot"] === "1" : tags.includes(ONBOOT_TAG);
  const own = [MAINTENANCE_TAG, ...(startsWithHost ? [ONBOOT_TAG] : [])];
  const form = {
    tags: joinTags(isOn ? [...tags, ...own] : tags.filter((tag) => !own.includes(tag))),
    ...(startsWithHost && { onboot: isOn ? "0" : "1" }),
  };
  await client.changeMachine(machine, { action: "config", form }, signal);
}
