import { CastleError } from "../../errors/castle-error.ts";
import { ownershipTag } from "../../machines/proxmox/ownership.ts";
import type { PlanSummary } from "../../machines/proxmox/plan-summary.ts";
import { withProxmox } from "../../machines/proxmox/proxmox-client.ts";
import { createDisks, deleteDisks, listDiskWarnings } from "../../machines/proxmox/storage/changes.ts";
import { encryptsDisk, specifyHolder } from "../../machines/proxmox/storage/disk.ts";
import { findStorageFaults, listNodesWithoutDisk } from "../../machines/proxmox/storage/faults.ts";
import {
  describeDisk,
  type DiskQuery,
  readAttachments,
  readDiskInventory,
  type StoredDisk,
} from "../../machines/proxmox/storage/inventory.ts";
import type { Report } from "../../journal/step.ts";
import type { Castle } from "../../spec/castle.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import type { CastleRun } from "../castle-run.ts";

type Sources = Pick<CastleRun, "castle" | "infrastructure" | "signal">;

/** The data disks of `storage`, also without machines and for nodes that the spec no longer has. */
export async function listDataDisks(run: Sources): Promise<readonly StoredDisk[]> {
  return (await queryDisks(run, readDiskInventory)).disks;
}

/**
 * Deletes data disks with all their volumes. Their machines must have been deleted.
 * @param nodes undefined: all
 * @throws CastleError infra/disk-in-use, infra/preflight
 */
export function deleteDataDisks(run: Sources, nodes?: readonly string[]): Promise<readonly StoredDisk[]> {
  return queryDisks(run, (query) => deleteDisks(query, nodes));
}

export async function ensureDataDisks(run: Sources, report: Report): Promise<void> {
  if (listStorageNodes(run.castle).length > 0) await queryDisks(run, (query) => createDisks(query, report));
}

/** Adds what `ensureDataDisks` would do to the plan for the machines. */
export function planDataDisks(run: Sources, plan: PlanSummary): Promise<PlanSummary> {
  return queryDisks(run, async (query) => {
    const inventory = await readDiskInventory(query);
    const notes = [...(plan.notes ?? []), ...listDiskWarnings(query, inventory)];
    // The preflight reports the faults themselves.
    const clean = plan.clean && (await findStorageFaults(query, inventory)).length === 0;
    return addNewDisks(run.castle, { ...plan, notes, clean }, inventory.disks);
  });
}

/** @param disks those that exist */
export function addNewDisks(
  castle: Castle,
  plan: PlanSummary,
  disks: readonly Pick<StoredDisk, "node">[],
): PlanSummary {
  const creates = listNodesWithoutDisk(castle, { disks }).map(({ name, storage }) => ({
    address: `data_disk.${name}`,
    title: `data disk of ${name} (${storage?.size}GiB)`,
    attributes: [],
    values: [],
    restarts: false,
  }));
  return { ...plan, creates: [...plan.creates, ...creates], clean: plan.clean && creates.length === 0 };
}

/**
 * A new key would not open the disks that exist.
 * @throws CastleError lifecycle/secrets-lost
 */
export async function assertDiskKeyExists(run: Sources & Pick<CastleRun, "store">): Promise<void> {
  const { castle, store } = run;
  if (!listStorageNodes(castle).some(({ name }) => encryptsDisk(castle, name))) return;
  if ((await store.get("disk-key")) !== undefined) return;
  const disk = (await listDataDisks(run)).find(({ isEncrypted }) => isEncrypted);
  if (disk === undefined) return;
  throw new CastleError("lifecycle/secrets-lost", {
    message: `${describeDisk(disk)} is encrypted, but ${store.description} does not contain its key`,
    hint: "restore the secrets from your repository, or run castle restore; to discard the data: castle down --delete-volumes",
  });
}

/**
 * A data disk that was moved or restored in Proxmox belongs to its machine, and would be destroyed with it.
 * @throws CastleError infra/extra-disks
 */
export function assertDisksOutliveMachines(run: Sources): Promise<void> {
  return queryDisks(run, async (query) => {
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
      hint: "move the disk back in Proxmox; or run castle backup --prove, then castle down --delete-volumes, which deletes all data disks, and castle restore",
    });
  });
}

function queryDisks<T>(
  { castle, infrastructure: { proxmox }, signal }: Sources,
  use: (query: DiskQuery) => Promise<T>,
): Promise<T> {
  return withProxmox(proxmox, (client) => use({ castle, connection: proxmox, client, signal }));
}
