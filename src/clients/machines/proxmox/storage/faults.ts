import type { Castle, CastleNode } from "../../../../spec/castle.ts";
import { encryptsDisk } from "../../../../spec/driver.ts";
import { listStorageNodes } from "../../../../spec/workload-nodes.ts";
import { describeDisk, listNodesWithoutDisk, type StoredDisk } from "../../disks.ts";
import type { PreflightFault } from "../../plan.ts";
import { ownershipTag } from "../../../../formats/proxmox/tags.ts";
import type { ProxmoxQuery } from "../proxmox-client.ts";
import { specifyHolder } from "./disk.ts";
import { type Attachment, type DiskInventory, isAttachmentOf, readAttachments } from "./inventory.ts";

interface DiskCheck extends DiskInventory {
  readonly castle: Castle;
  readonly attachments: readonly Attachment[];
  readonly leaving: readonly CastleNode[];
}

const RECREATE =
  "castle backup verify --new, castle down --delete-volumes (which deletes all data disks), edit castle.yaml, then castle restore";

/**
 * Finds whatever would leave a node without the data that it has.
 * @param leaving nodes whose machines are deleted first
 */
export async function findStorageFaults(
  query: ProxmoxQuery,
  inventory: DiskInventory,
  leaving: readonly CastleNode[] = [],
): Promise<readonly PreflightFault[]> {
  const { castle } = query;
  const nodes = listStorageNodes(castle);
  if (nodes.length + inventory.disks.length === 0) return [];
  const guests = inventory.guests.filter(({ tags }) => tags.includes(ownershipTag(castle.name)));
  const check = {
    ...inventory,
    castle,
    leaving,
    attachments: await readAttachments(query, { ...inventory, guests }),
  };
  const removed = leaving.filter((node) => castle.nodes.every(({ name }) => name !== node.name));
  return [
    ...(listNodesWithoutDisk(castle, inventory).length === 0 ? [] : checkHolder(check)),
    ...nodes.flatMap((node) => checkNode(check, node)),
    ...inventory.disks
      .filter((disk) => [...nodes, ...removed].every(({ name }) => name !== disk.node))
      .map((disk) => explainUnlisted(check, disk)),
  ];
}

/** Disks can be created and deleted only if the holder's notes can be read and written. */
export function checkHolder({
  castle,
  holder,
  notes,
  guests,
}: DiskInventory & Pick<DiskCheck, "castle">): readonly PreflightFault[] {
  const { vmid, name, tags } = specifyHolder(castle);
  if (holder === undefined) {
    if ([...guests, ...castle.nodes].every((other) => other.vmid !== vmid)) return [];
    const message = `VM ID ${vmid} is taken, but castle needs it for ${name}, which owns the data disks`;
    return [{ message, hint: `free the id; or, if that VM is ${name}: qm set ${vmid} --tags ${tags[0]}` }];
  }
  if (notes !== undefined) return [];
  const message = `${name} (VM ${holder.vmid}) stores the list of data disks, but its host ${holder.host} is offline`;
  const move = `mv /etc/pve/nodes/${holder.host}/qemu-server/${holder.vmid}.conf /etc/pve/qemu-server/`;
  return [{ message, hint: `power on ${holder.host}; or run as root on another host: ${move}` }];
}

export function explainUnreachable(castle: Castle, disk: StoredDisk): PreflightFault {
  return {
    message: `${describeDisk(disk)} cannot be reached`,
    hint: `bring ${disk.host} and its datastore ${disk.datastore} back; if the disk is lost, delete its line from the notes of the VM ${specifyHolder(castle).name}`,
  };
}

function checkNode(check: DiskCheck, node: CastleNode): readonly PreflightFault[] {
  const disks = check.disks.filter((disk) => disk.node === node.name);
  const [disk] = disks;
  if (disk?.reachableFrom.length === 0) return [explainUnreachable(check.castle, disk)];
  // Proxmox lists a directory whose file system is not mounted as an empty, active datastore.
  const file = check.lost.find(
    (one) => one.node === node.name && one.volume.includes("/") && check.hosts.has(one.host),
  );
  if (file !== undefined) return [explainUnreachable(check.castle, file)];
  if (disks.length > 1) {
    const message = `${node.name} has ${disks.length} data disks: ${disks.map(({ volume, host }) => `${volume} on ${host}`).join(", ")}`;
    const hint =
      "they may be one disk that is listed twice, so do not delete either: if two storage IDs name one pool, disable one (pvesm set ID --disable 1); if all hosts mount one directory, mark it as shared (pvesm set ID --shared 1). Otherwise, disable the storage with the outdated disk, or rename that volume";
    return [{ message, hint }];
  }
  // Its VM ID may still be that of a node that is pruned first.
  const isReused = check.leaving.some(({ vmid, name }) => vmid === node.vmid && name !== node.name);
  const attached = check.attachments.find(
    ({ machine, isStorage }) => isStorage && machine.vmid === node.vmid,
  );
  if (attached !== undefined && !isReused && attached.volume !== disk?.volume) {
    const { slot, volume, machine } = attached;
    const message = `${slot} of ${node.name} is ${volume}, which is not the data disk that castle manages for it`;
    const hint = `if the disk was moved or restored in Proxmox, run castle backup. Then detach it, as root on ${machine.host}: qm set ${node.vmid} --delete ${slot}; then run castle up, and castle volumes restore for each volume`;
    return [{ message, hint }];
  }
  return disk === undefined ? [] : checkDisk(check, node, disk);
}

function checkDisk(
  { castle, guests, leaving }: DiskCheck,
  node: CastleNode,
  disk: StoredDisk,
): readonly PreflightFault[] {
  const faults: PreflightFault[] = [];
  const stays = leaving.every(({ vmid }) => vmid !== node.vmid);
  const { host } = guests.find(({ vmid }) => stays && vmid === node.vmid) ?? node;
  if (!disk.reachableFrom.includes(host)) {
    faults.push({
      message: `${describeDisk(disk)} cannot be attached on ${host}`,
      hint: `set nodes.overrides.${node.name}.host: ${disk.host}; to move volumes to another host, use castle volumes move`,
    });
  }
  const { size } = node.storage ?? disk;
  if (size < disk.size) {
    faults.push({
      message: `${describeDisk(disk)} cannot shrink from ${disk.size}GiB to ${size}GiB`,
      hint: `set its storage.size to ${disk.size}GiB or more. For smaller disks: ${RECREATE}`,
    });
  }
  if (disk.isEncrypted !== encryptsDisk(castle, node.name)) {
    faults.push({
      message: `${describeDisk(disk)} is ${disk.isEncrypted ? "" : "not "}encrypted, and Talos cannot change that`,
      hint: `revert the change to disks.encryption. For new disks: ${RECREATE}`,
    });
  }
  return faults;
}

/** Its claims would get new, empty volumes on other nodes. */
function explainUnlisted({ castle, attachments }: DiskCheck, disk: StoredDisk): PreflightFault {
  if (disk.reachableFrom.length === 0) return explainUnreachable(castle, disk);
  const isListed = castle.nodes.some(({ name }) => name === disk.node);
  const commands = attachments
    .filter((attachment) => isAttachmentOf(disk, attachment))
    .map(({ machine: { vmid }, slot }) => `qm shutdown ${vmid} && qm set ${vmid} --delete ${slot} && `);
  const byHand = `; to delete only this one with its volumes, as root on ${disk.host}: ${commands.join("")}pvesm free ${disk.volume}`;
  return {
    message: `${describeDisk(disk)} may hold volumes, but castle.yaml has ${isListed ? "no storage for that node" : "no such node"}`,
    hint: `put ${isListed ? "its storage" : disk.node} back; castle scale removes a node with its empty disk. castle down --delete-volumes deletes all data disks${castle.hypervisor.kind === "lab" ? "" : byHand}`,
  };
}
