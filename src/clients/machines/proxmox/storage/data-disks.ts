import { CastleError } from "../../../../support/errors/castle-error.ts";
import type { Report } from "../../../../support/journal/step.ts";
import { listStorageNodes } from "../../../../spec/workload-nodes.ts";
import { listNodesWithoutDisk } from "../../disks.ts";
import { addNewDisks, type PlanSummary } from "../../plan.ts";
import { ownershipTag } from "../../../../formats/proxmox/tags.ts";
import { assertNoFaults } from "../preflight.ts";
import type { ProxmoxQuery } from "../proxmox-client.ts";
import { createDisks, listDiskWarnings } from "./changes.ts";
import { specifyHolder } from "./disk.ts";
import { findStorageFaults } from "./faults.ts";
import { readAttachments, readDiskInventory } from "./inventory.ts";

export async function ensureDataDisks(query: ProxmoxQuery, report: Report): Promise<void> {
  if (listStorageNodes(query.castle).length > 0) await createDisks(query, report);
}

/** Refuses what `ensureDataDisks` would. @throws CastleError infra/preflight */
export async function assertDataDisksReady(query: ProxmoxQuery): Promise<void> {
  if (listStorageNodes(query.castle).length === 0) return;
  const inventory = await readDiskInventory(query);
  if (listNodesWithoutDisk(query.castle, inventory).length > 0)
    assertNoFaults(await findStorageFaults(query, inventory));
}

/** Adds what `ensureDataDisks` would do to the plan for the machines. */
export async function planDataDisks(query: ProxmoxQuery, plan: PlanSummary): Promise<PlanSummary> {
  const inventory = await readDiskInventory(query);
  const notes = [...(plan.notes ?? []), ...listDiskWarnings(query, inventory)];
  // The preflight reports the faults themselves.
  const clean = plan.clean && (await findStorageFaults(query, inventory)).length === 0;
  return addNewDisks(query.castle, { ...plan, notes, clean }, inventory.disks);
}

/**
 * A data disk that was moved or restored in Proxmox belongs to its machine, and would be destroyed with it.
 * @throws CastleError infra/extra-disks
 */
export async function assertDisksOutliveMachines(query: ProxmoxQuery): Promise<void> {
  const { castle, client, signal } = query;
  const all = await client.guests(signal);
  const hasHolder = all.some(({ tags }) => tags.includes(specifyHolder(castle).tags[0]));
  if (!hasHolder && listStorageNodes(castle).length === 0) return;
  const guests = all.filter(({ tags }) => tags.includes(ownershipTag(castle.name)));
  const copy = (await readAttachments(query, { hosts: await client.hosts(signal), guests })).find(
    ({ isStorage, volume, machine }) => isStorage && volume.includes(`vm-${machine.vmid}-disk-`),
  );
  if (copy === undefined) return;
  throw new CastleError("infra/extra-disks", {
    message: `Nothing was deleted: the volumes of ${copy.machine.name} are on ${copy.volume}, which Proxmox would destroy with the machine`,
    hint: "move the disk back in Proxmox; or run castle backup verify --new, then castle down --delete-volumes, which deletes all data disks, and castle restore",
  });
}
