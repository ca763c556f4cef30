import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import type { PreflightFault } from "../plan.ts";
import { guestsAtRest } from "./guests-at-rest.ts";
import { limitsTags, readOptionAccess } from "./option-faults.ts";
import { formatUntaggedNotes, joinTags } from "./ownership.ts";
import { holdsAny } from "./privileges.ts";
import type { Guest, ProxmoxQuery } from "./proxmox-client.ts";
import { specifyHolder } from "./storage/disk.ts";
import { formatNotes } from "./storage/inventory.ts";
import { labelMachine, type MachineLabels } from "./virtual-machine.ts";

/*
 * A token that is limited to a resource pool has privileges only on the pool's members. Proxmox checks the tags of a new
 * machine before the machine joins the pool, so it refuses them. A machine in a pool is therefore created without tags
 * and switched off, with notes that mark it as unfinished; `tagNewMachines` completes it.
 */

/** Where tags are limited, Proxmox VE 9.2 refuses even the allowed ones at creation. Only Sys.Audit shows whether they are. */
export async function needsDeferredTags({ connection, client, signal }: ProxmoxQuery): Promise<boolean> {
  if (connection.pool !== undefined) return true;
  const access = await readOptionAccess(client, connection, signal);
  const holds = (privilege: string) => holdsAny(access.permissions, "/", [privilege]);
  return !holds("Sys.Modify") && (!holds("Sys.Audit") || limitsTags(access));
}

/** The machines that this run or an interrupted one has created without tags, with the tags and notes that they lack. */
export async function listUntagged(query: ProxmoxQuery): Promise<readonly (Guest & MachineLabels)[]> {
  const { castle, client, signal } = query;
  const wanted = [
    ...castle.nodes.map((node) => ({ vmid: node.vmid, ...labelMachine(castle, node) })),
    { ...specifyHolder(castle), description: formatNotes(castle.name, []) },
  ];
  const untagged = (await client.guests(signal)).filter(
    ({ vmid, tags }) => tags.length === 0 && wanted.some((one) => one.vmid === vmid),
  );
  if (untagged.length === 0) return [];
  const waits = untagged.some(({ isBeingMade }) => isBeingMade) && (await needsDeferredTags(query));
  const [guests, hosts] = await Promise.all([
    waits ? guestsAtRest(client, castle, { signal }) : untagged,
    client.hosts(signal),
  ]);
  const found = wanted.map(async ({ vmid, tags, description }) => {
    const machine = guests.find((guest) => guest.vmid === vmid && guest.kind === "machine");
    if (machine === undefined || machine.tags.length > 0 || hosts.get(machine.host) !== "online") return [];
    const notes = machine.isBeingMade
      ? ""
      : (await client.options(machine, "next", signal))["description"]?.trim();
    return notes === formatUntaggedNotes(castle.name) ? [{ ...machine, tags, description }] : [];
  });
  return (await Promise.all(found)).flat();
}

export async function tagNewMachines(query: ProxmoxQuery): Promise<void> {
  for (const { tags, description, ...machine } of await listUntagged(query)) {
    const form = { tags: joinTags(tags), description };
    await query.client.changeMachine(machine, { action: "config", form }, query.signal);
  }
}

/** Finds a missing pool, and guests outside it that have the cluster's IDs: the token would take them for missing. */
export async function findPoolFaults({
  castle,
  connection: { pool },
  client,
  signal,
}: ProxmoxQuery): Promise<readonly PreflightFault[]> {
  if (pool === undefined) return [];
  const [pools, guests] = await Promise.all([client.pools(signal), client.guests(signal)]);
  const unlisted = [...castle.nodes, ...(listStorageNodes(castle).length > 0 ? [specifyHolder(castle)] : [])]
    .map(({ vmid }) => vmid)
    .filter((vmid) => guests.every((guest) => guest.vmid !== vmid));
  const hidden: number[] = [];
  for (const vmid of unlisted) if (!(await client.isIdFree(vmid, signal))) hidden.push(vmid);
  const faults: PreflightFault[] = [];
  if (!pools.has(pool)) {
    const hint = `correct hypervisor.proxmox.pool, or run as root on a Proxmox host: pveum pool add ${pool}`;
    faults.push({ message: `there is no resource pool ${pool}`, hint });
  }
  if (hidden.length > 0) {
    faults.push({
      message: `the API token cannot see the guests with the IDs ${hidden.join(", ")}, because they are not in the pool ${pool}`,
      hint: [
        `if they are this cluster's machines, run as root on a Proxmox host: pveum pool modify ${pool} --vms ${hidden.join(",")}`,
        "for a VM in another pool, add --allow-move 1, which takes it out of that pool's backup jobs",
        "if Proxmox is still creating them, wait for its tasks; otherwise choose other IDs with hypervisor.proxmox.vmIds.from",
      ].join("\n"),
    });
  }
  return faults;
}
