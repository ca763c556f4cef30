import type { CastleNode } from "../../../../spec/castle.ts";
import type { PreflightFault } from "../../plan.ts";
import { ignoreFailure } from "../../../../support/errors/failure.ts";
import { findDataDisks } from "../disk-settings.ts";
import { listSnapshots } from "../snapshots.ts";
import { parseParts, readDiskSize, readStorage } from "../option-parts.ts";
import { formatGrant, missingPrivileges } from "../privileges.ts";
import type { ProxmoxQuery } from "../proxmox-client.ts";
import { type Holder, listDiskOwners, listHolders, specifyNodeHolder, type DiskOwner } from "./inventory.ts";

/** The types of storage that cannot rename a volume, which is how Proxmox reassigns it. "zfs" is ZFS over iSCSI. */
const FIXED_NAMES = new Set(["zfs", "iscsi", "iscsidirect"]);
const HOLDER_PRIVILEGES = [
  "VM.Allocate",
  "VM.Audit",
  "VM.Config.Disk",
  "VM.Config.HWType",
  "VM.Config.Options",
];

/** What would stop the disks of these nodes on their way to a holder, or from there to new machines. */
export async function findKeepFaults(
  query: ProxmoxQuery,
  nodes: readonly CastleNode[],
): Promise<readonly PreflightFault[]> {
  const faults = (await listDiskOwners(query, nodes)).map(async (owner) =>
    [
      ...compareWithSpec(owner),
      ...(await checkSource(query, owner)),
      ...(await findMissingVolumes(query, owner)),
      ...(await checkTarget(query, owner)),
    ].map(({ message, hint }) => ({
      message: `the data disks of ${owner.node.name} cannot be kept: ${message}`,
      hint,
    })),
  );
  return (await Promise.all(faults)).flat();
}

function compareWithSpec({ node, machine: { vmid, host }, options }: DiskOwner): readonly PreflightFault[] {
  const faults: PreflightFault[] = [];
  if (host !== node.host) {
    faults.push({
      message: `they are on ${host}, but castle.yaml places its next machine on ${node.host}`,
      hint: `set nodes.overrides.${node.name}.host: ${host}, or migrate VM ${vmid} to ${node.host} in Proxmox`,
    });
  }
  for (const [position, slot] of findDataDisks(options, node)) {
    const size = Math.ceil(readDiskSize(options[slot] ?? ""));
    const wanted = node.disks[position - 1]?.size ?? size;
    if (wanted >= size) continue;
    faults.push({
      message: `${slot} cannot shrink from ${size}GiB to ${wanted}GiB`,
      hint: `set its size in disks to ${size}GiB; or, to discard its data, detach it on ${host}: qm set ${vmid} --delete ${slot}`,
    });
  }
  return faults;
}

async function checkSource(
  query: ProxmoxQuery,
  { machine, options, slots }: DiskOwner,
): Promise<readonly PreflightFault[]> {
  const { vmid, host } = machine;
  const [snapshots, storages] = await Promise.all([
    listSnapshots(query, machine),
    query.client.storages(host, query.signal),
  ]);
  return [
    ...snapshots.map((name) => ({
      message: `VM ${vmid} has the snapshot ${name}, and Proxmox does not reassign a disk that a snapshot uses`,
      hint: `delete the snapshot on ${host}: qm delsnapshot ${vmid} ${name}`,
    })),
    ...slots.flatMap((slot) =>
      storages
        .filter(
          ({ storage, type = "" }) => storage === readStorage(options[slot] ?? "") && FIXED_NAMES.has(type),
        )
        .map(({ storage }) => ({
          message: `the datastore ${storage} cannot reassign ${slot} to another VM`,
          hint: "give that entry of disks another datastore in castle.yaml, and run castle up",
        })),
    ),
  ];
}

/** After its configuration was moved from a lost host, a machine still refers to the disks that were local there. */
async function findMissingVolumes(
  { client, signal }: ProxmoxQuery,
  { machine: { vmid, host }, options, slots }: DiskOwner,
): Promise<readonly PreflightFault[]> {
  const faults = slots.map(async (slot) => {
    const volume = parseParts(options[slot] ?? "").get("file") ?? "";
    const listed = await client.volumes(host, readStorage(volume) ?? "", signal).catch(ignoreFailure);
    // The name of a linked clone may begin with that of its base.
    if (listed?.some(({ volid }) => volid.endsWith(volume.replace(/^.*[:/]/, ""))) === true) return [];
    return {
      message: `${host} ${listed === undefined ? "cannot read" : "does not have"} ${volume}, the disk in ${slot}`,
      hint: `check that its datastore is mounted. If the disk is lost and has a replica, turn off VM ${vmid}, and move its file in /etc/pve/nodes to that host. If it has none, detach it on ${host} to get an empty one: qm set ${vmid} --delete ${slot}`,
    };
  });
  return (await Promise.all(faults)).flat();
}

async function checkTarget(
  query: ProxmoxQuery,
  { node, machine }: DiskOwner,
): Promise<readonly PreflightFault[]> {
  const { castle, connection, client, signal } = query;
  const holders = (await listHolders(query)).filter((holder) => holder.node === node.name);
  if (holders.length > 0) return checkHolders(holders, machine.host);
  const { vmid, description } = specifyNodeHolder(castle, node);
  const path = connection.pool === undefined ? `/vms/${vmid}` : `/pool/${connection.pool}`;
  const [missing] = missingPrivileges(await client.permissions(signal), [
    { path, privileges: HOLDER_PRIVILEGES },
  ]);
  if (missing !== undefined) {
    const message = `the API token lacks ${missing.privileges.join(", ")} on ${path}`;
    const lines = formatGrant(connection.token, path, "VM.Allocate");
    return [{ message, hint: ["as root on a Proxmox host:", ...lines].join("\n") }];
  }
  if (await client.isIdFree(vmid, signal)) return [];
  // An interrupted run may have left the holder without its tags.
  const found = (await client.machines(signal)).find((one) => one.vmid === vmid && one.host === machine.host);
  const notes = found && (await client.options(found, "next", signal))["description"];
  if (notes?.trim() === description) return [];
  return [
    {
      message: `VM ID ${vmid} is taken, but castle needs it for the VM that holds them`,
      hint: "free that ID",
    },
  ];
}

/** What would leave a node without the disks that a holder has for it. */
export async function findReturnFaults(query: ProxmoxQuery): Promise<readonly PreflightFault[]> {
  const holders = await listHolders(query);
  if (holders.length === 0) return [];
  const machines = await query.client.machines(query.signal);
  return query.castle.nodes.flatMap((node) =>
    checkHolders(
      holders.filter((holder) => holder.node === node.name),
      (machines.find(({ vmid }) => vmid === node.vmid) ?? node).host,
    ),
  );
}

/** @param holders those of one node @param host that of its machine */
export function checkHolders(holders: readonly Holder[], host?: string): readonly PreflightFault[] {
  const [holder, other] = holders;
  if (holder === undefined) return [];
  const { node, vmid } = holder;
  if (other !== undefined) {
    const message = `VMs ${vmid} and ${other.vmid} are both tagged as holding the data disks of ${node}`;
    return [{ message, hint: "in Proxmox, remove the tags of the one that is a copy" }];
  }
  if (host === undefined || holder.host === host) return [];
  return [
    {
      message: `VM ${vmid} on ${holder.host} holds the data disks of ${node}, whose machine belongs on ${host}`,
      hint: `set nodes.overrides.${node}.host: ${holder.host}, or migrate VM ${vmid} to ${host} in Proxmox. If ${holder.host} is lost and the disks are on shared storage, run as root on ${host}: mv /etc/pve/nodes/${holder.host}/qemu-server/${vmid}.conf /etc/pve/qemu-server/; if the disks are lost, delete that VM`,
    },
  ];
}
