import { isFailure } from "../../../support/errors/failure.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import type { Machine } from "../provider.ts";
import { readMachine } from "./machine-changes.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import { assertOwned, joinTags } from "./ownership.ts";
import {
  ownershipTag,
  MAINTENANCE_TAG,
  ONBOOT_TAG,
  HOST_TAG,
  formatHostTag,
} from "../../../formats/proxmox/tags.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";

/** Proxmox lists the tags of machines on an offline host too. A copy of a machine has its tags, but not its ID. */
export async function listMaintenance({ castle, client, signal }: ProxmoxQuery): Promise<readonly Machine[]> {
  const machines = await client.machines(signal);
  const marked = machines.flatMap((machine) => {
    const node = castle.nodes.find(({ vmid }) => vmid === machine.vmid);
    const isMarked = [ownershipTag(castle.name), MAINTENANCE_TAG].every((tag) => machine.tags.includes(tag));
    return node !== undefined && isMarked ? { ...machine, name: node.name } : [];
  });
  if (marked.length === 0) return [];
  const hosts = [...(await client.hosts(signal)).keys(), ...castle.hypervisor.hosts];
  // A mark may lack the host's tag.
  return marked.map((machine) => ({
    ...machine,
    host: hosts.find((host) => machine.tags.includes(formatHostTag(host))) ?? machine.host,
  }));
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
  // The error has to list every machine of a lost host.
  const leaving = castle.nodes.filter(({ vmid }) =>
    machines.some((one) => one.vmid === vmid && one.host === listed.host),
  );
  await assertHostsOnline(client, { ...castle, nodes: [] }, { leaving, signal });
  const machine = await readMachine(client, node.vmid, signal);
  if (machine === undefined) return;
  assertOwned(castle.name, machine);
  const { tags, next } = machine;
  if (tags.includes(MAINTENANCE_TAG) === isOn) return;
  const startsWithHost = isOn ? next["onboot"] === "1" : tags.includes(ONBOOT_TAG);
  const own = [MAINTENANCE_TAG, ...(startsWithHost ? [ONBOOT_TAG] : [])];
  const others = tags.filter((tag) => !own.includes(tag) && !tag.startsWith(HOST_TAG));
  const write = (marks: readonly string[]) => {
    const form = {
      tags: joinTags([...others, ...marks]),
      ...(startsWithHost && { onboot: isOn ? "0" : "1" }),
    };
    return client.changeMachine(machine, { action: "config", form }, signal);
  };
  if (!isOn) return write([]);
  await write([...own, formatHostTag(machine.host)]).catch((error: unknown) => {
    // A datacenter may allow only a list of tags.
    if (!isFailure(error) || !error.message.includes(`modifying tag '${HOST_TAG}`)) throw error;
    return write(own);
  });
}
