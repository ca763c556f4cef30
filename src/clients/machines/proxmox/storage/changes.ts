import { CastleError } from "../../../../support/errors/castle-error.ts";
import { type Report, runStep } from "../../../../support/journal/step.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { known } from "../../../../spec/known.ts";
import { describeDisk, listNodesWithoutDisk, type StoredDisk } from "../../disks.ts";
import type { Machine } from "../../provider.ts";
import { FILE_STORAGES } from "../datastore-faults.ts";
import { formatUntaggedNotes } from "../ownership.ts";
import { assertNoFaults } from "../preflight.ts";
import type { ProxmoxQuery } from "../proxmox-client.ts";
import { needsDeferredTags, tagNewMachines } from "../resource-pool.ts";
import { formatDiskName, specifyHolder, specifyStorageDisk } from "./disk.ts";
import { checkHolder, explainUnreachable, findStorageFaults } from "./faults.ts";
import {
  type DiskInventory,
  formatNotes,
  isAttachmentOf,
  readAttachments,
  readDiskInventory,
} from "./inventory.ts";

/**
 * Creates the holder and the data disks that are missing. The notes list a disk before any machine gets it.
 * @throws CastleError infra/preflight
 */
export async function createDisks(query: ProxmoxQuery, report: Report): Promise<void> {
  const {
    castle,
    connection: { pool },
    client,
    signal,
  } = query;
  await tagNewMachines(query);
  const inventory = await readDiskInventory(query);
  const nodes = listNodesWithoutDisk(castle, inventory);
  if (nodes.length > 0) assertNoFaults(await findStorageFaults(query, inventory));
  for (const message of listDiskWarnings(query, inventory)) report({ type: "warning", message });
  const holder = inventory.holder ?? specifyHolder(castle);
  if (inventory.holder === undefined) {
    const form = {
      vmid: String(holder.vmid),
      name: holder.name,
      ...(pool !== undefined && { pool }),
      ...((await needsDeferredTags(query))
        ? { description: formatUntaggedNotes(castle.name) }
        : { tags: holder.tags.join(";") }),
      protection: "1",
    };
    await client.changeHost(holder.host, "qemu", { method: "POST", form, signal });
    await tagNewMachines(query);
  }
  for (const node of nodes) {
    const { host } = inventory.guests.find(({ vmid }) => vmid === node.vmid) ?? node;
    await runStep(
      report,
      { id: `infra-disk-${node.name}`, title: `data disk of ${node.name}: created` },
      () => createDisk(query, holder, { ...node, host }),
    );
  }
  const isChanged = nodes.length > 0 || inventory.holder === undefined;
  await writeNotes(query, isChanged ? await readDiskInventory(query) : inventory);
}

async function createDisk(
  { castle, connection, client, signal }: ProxmoxQuery,
  { vmid }: Machine,
  node: CastleNode,
) {
  const { datastore, size } = known(specifyStorageDisk(node, connection));
  const type = (await client.storages(node.host, signal)).find(({ storage }) => storage === datastore)?.type;
  const filename = `${formatDiskName(castle, vmid, node.name)}${FILE_STORAGES.has(type ?? "") ? ".raw" : ""}`;
  const form = { vmid: String(vmid), filename, size: `${size}G`, format: "raw" };
  await client.changeHost(node.host, `storage/${datastore}/content`, { method: "POST", form, signal });
  return { detail: `${size}GiB in ${datastore} on ${node.host}` };
}

/** Differences from castle.yaml or the VM notes that do not stop `up`. */
export function listDiskWarnings(
  { castle, connection }: Pick<ProxmoxQuery, "castle" | "connection">,
  { disks, lost }: DiskInventory,
): readonly string[] {
  return castle.nodes.flatMap((node) => {
    const wanted = specifyStorageDisk(node, connection)?.datastore;
    const isOwn = (disk: StoredDisk) => wanted !== undefined && disk.node === node.name;
    return [
      ...lost
        .filter(isOwn)
        .map(
          ({ volume, host }) =>
            `${node.name} gets an empty data disk, because ${volume} on ${host} no longer exists. To restore a volume: castle volumes restore NAME`,
        ),
      ...disks
        .filter((disk) => isOwn(disk) && disk.datastore !== wanted)
        .map(
          ({ datastore }) =>
            `${node.name} keeps its data disk in ${datastore}: only new disks are created in ${wanted}`,
        ),
    ];
  });
}

/**
 * The volume to attach to the node's machine on this host.
 * @throws CastleError infra/disk-in-use, infra/api-failed
 */
export async function findFreeVolume(query: ProxmoxQuery, node: string, host: string): Promise<string> {
  const inventory = await readDiskInventory(query);
  const disk = inventory.disks.find((one) => one.node === node && one.reachableFrom.includes(host));
  if (disk === undefined) {
    throw new CastleError("infra/api-failed", {
      message: `${host} does not list the data disk of ${node}`,
      hint: "castle plan",
    });
  }
  await assertDetached(query, inventory, [disk]);
  return disk.volume;
}

/**
 * Deletes data disks, and the holder with the last one.
 * @param nodes undefined: all
 * @throws CastleError infra/disk-in-use, infra/preflight before anything is deleted
 */
export async function deleteDisks(
  query: ProxmoxQuery,
  nodes?: readonly string[],
): Promise<readonly StoredDisk[]> {
  const { castle, client, signal } = query;
  const inventory = await readDiskInventory(query);
  const { holder, disks } = inventory;
  const chosen = disks.filter(({ node }) => nodes?.includes(node) ?? true);
  if (chosen.length === 0 && nodes !== undefined) return [];
  assertNoFaults([
    ...(holder === undefined ? [] : checkHolder({ ...inventory, castle })),
    ...chosen
      .filter(({ reachableFrom }) => reachableFrom.length === 0)
      .map((disk) => explainUnreachable(castle, disk)),
  ]);
  if (chosen.length > 0) await assertDetached(query, inventory, chosen);
  for (const { host, datastore, volume } of chosen)
    await client.changeHost(host, `storage/${datastore}/content/${encodeURIComponent(volume)}`, {
      method: "DELETE",
      signal,
    });
  const kept = disks.filter((disk) => !chosen.includes(disk));
  await writeNotes(query, { ...inventory, disks: kept });
  if (holder !== undefined && kept.length === 0) {
    await client.changeMachine(holder, { action: "config", form: { protection: "0" } }, signal);
    await client.changeHost(holder.host, `qemu/${holder.vmid}`, { method: "DELETE", signal });
  }
  return chosen;
}

/** Proxmox itself attaches a disk to two machines, and deletes one that is attached. */
async function assertDetached(
  query: ProxmoxQuery,
  inventory: DiskInventory,
  disks: readonly StoredDisk[],
): Promise<void> {
  for (const attachment of await readAttachments(query, inventory)) {
    const disk = disks.find((one) => isAttachmentOf(one, attachment));
    if (disk === undefined) continue;
    const {
      machine: { vmid, name, host },
      slot,
    } = attachment;
    throw new CastleError("infra/disk-in-use", {
      message: `VM ${vmid} (${name}) has ${describeDisk(disk)} attached as ${slot}`,
      hint: `detach it, as root on ${host}: qm set ${vmid} --delete ${slot}; then run the same command again`,
      details: { vmid, host, volume: disk.volume },
    });
  }
}

async function writeNotes(
  { castle, client, signal }: ProxmoxQuery,
  { holder, notes, disks }: DiskInventory,
): Promise<void> {
  const description = formatNotes(castle.name, disks);
  if (holder === undefined || notes === undefined || notes === description) return;
  // An interrupted deletion leaves the holder unprotected.
  await client.changeMachine(holder, { action: "config", form: { description, protection: "1" } }, signal);
}
