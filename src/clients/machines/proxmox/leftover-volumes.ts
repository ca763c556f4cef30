import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { getLab } from "../../../spec/lab.ts";
import type { PreflightFault } from "../plan.ts";
import { specifyNodeHolder } from "./adopted-disks/inventory.ts";
import { isCloudInitDrive } from "./cloud-init.ts";
import { setSlotsTag } from "./disk-settings.ts";
import { placeDisks, readShape } from "./inheritance/layout.ts";
import { UNSHAPED_TAG, machineTags } from "../../../formats/proxmox/tags.ts";
import { planOptions } from "./inheritance/new-options.ts";
import { formatGrant, holdsAny } from "./privileges.ts";
import type { ProxmoxQuery, Guest } from "./proxmox-client.ts";
import { listStorageContents } from "./storage-contents.ts";
import { listDisks } from "./virtual-machine.ts";

/*
 * Volumes outlive a VM whose configuration file is removed. The cloud-init drive then blocks the creation of a VM with
 * that ID. The other volumes would belong to the new VM without being attached, and be destroyed with it.
 */

interface Volume {
  readonly volid: string;
  readonly vmid?: number | undefined;
  readonly host: string;
  readonly storage: string;
  /** GiB */
  readonly size: number;
}

export interface NodeLeftovers {
  readonly node: CastleNode;
  readonly old: Guest | undefined;
  readonly drives: readonly Volume[];
  readonly disks: readonly Volume[];
  readonly unread: readonly string[];
}

/**
 * For each node that is about to get a machine, the volumes that have its ID or that of its holder, and no VM.
 * @param leaving nodes whose machines are deleted first
 */
export async function listLeftovers(
  query: ProxmoxQuery,
  leaving: readonly CastleNode[] = [],
): Promise<readonly NodeLeftovers[]> {
  const { castle, client, signal } = query;
  if (getLab(castle) !== undefined) return [];
  const [members, guests] = await Promise.all([client.hosts(signal), client.guests(signal)]);
  const hosts = [...members.keys()].filter((host) => members.get(host) === "online");
  const targets = castle.nodes.flatMap((node) => {
    const old = guests.find(({ vmid }) => vmid === node.vmid);
    // A deletion takes only the volumes that the machine's own host has.
    const isMoving = old?.host !== node.host && leaving.some(({ vmid }) => vmid === node.vmid);
    return hosts.includes(node.host) && !hasAdoptedMachine(node) && (!old || isMoving) ? { node, old } : [];
  });
  if (targets.length === 0) return [];
  const withLocal = targets.map(({ node }) => node.host);
  const contents = await listStorageContents(client, { hosts, withLocal }, signal);
  const found = targets.map(async ({ node, old }) => {
    const places = contents.filter(({ host, shared }) => (shared ? old === undefined : host === node.host));
    const all = places.flatMap(({ host, storage, volumes = [] }) =>
      volumes.map(
        ({ size = 0, ...one }): Volume => ({ ...one, host, storage, size: Math.ceil(size / 1024 ** 3) }),
      ),
    );
    const volumes: Volume[] = [];
    for (const id of [node.vmid, specifyNodeHolder(castle, node).vmid]) {
      const owned = all.filter(({ vmid }) => vmid === id);
      // The token may not see the VM that has the ID.
      if (owned.length > 0 && (id === old?.vmid || (await client.isIdFree(id, signal))))
        volumes.push(...owned);
    }
    const [{ datastore }] = listDisks(node, query.connection);
    return {
      node,
      old,
      drives: volumes.filter(({ volid, storage }) => isCloudInitDrive(volid) && storage === datastore),
      disks: volumes.filter(({ volid }) => !isCloudInitDrive(volid)),
      unread: places.flatMap(({ storage, volumes }) => (volumes === undefined ? storage : [])),
    };
  });
  return Promise.all(found);
}

export async function findLeftoverFaults(
  query: ProxmoxQuery,
  leaving?: readonly CastleNode[],
): Promise<readonly PreflightFault[]> {
  const { connection, client, signal } = query;
  const faults: PreflightFault[] = [];
  for (const { node, old, drives, disks, unread } of await listLeftovers(query, leaving)) {
    for (const storage of unread.filter((one) =>
      listDisks(node, connection).some(({ datastore }) => datastore === one),
    ))
      faults.push({
        message: `the datastore ${storage} cannot be read, so it is unknown whether it has disks of ${node.name}`,
        hint: `make it available again; to see why it is not, run on ${node.host}: pvesm list ${storage}`,
      });
    for (const { volid, storage } of drives) {
      const [path, privilege] = [`/storage/${storage}`, "Datastore.Allocate"];
      if (holdsAny(await client.permissions(signal), path, [privilege])) continue;
      faults.push({
        message: `the leftover cloud-init drive ${volid} blocks a new machine for ${node.name}, and the API token may not delete it`,
        hint: ["as root on a Proxmox host:", ...formatGrant(connection.token, path, privilege)].join("\n"),
      });
    }
    if (disks.length === 0) continue;
    const listed = disks.map(({ volid, size }) => `${volid} (${size}GiB)`).join(", ");
    faults.push({
      message: `${node.name} would get new disks, but its old ones may still exist: no VM on ${node.host} owns ${listed}`,
      hint: [
        ...(old === undefined
          ? adviseKeeping(query, node, disks)
          : [
              `if they are replicas, leave the node where it is: set nodes.overrides.${node.name}.host: ${old.host}`,
            ]),
        `only if you need none of their data, run as root on ${disks[0]?.host}:`,
        ...disks.map(({ volid }) => `pvesm free ${volid}`),
      ].join("\n"),
    });
  }
  return faults;
}

/** Only the size tells a data disk from the system disk, so the user attaches them. The usual transfer then keeps them. */
function adviseKeeping(query: ProxmoxQuery, node: CastleNode, volumes: readonly Volume[]): readonly string[] {
  const [[system, ...slots], wanted] = [placeDisks(node), listDisks(node, query.connection)];
  if (node.adopted === undefined || slots.length === 0)
    return [`to leave them alone, choose another ID with nodes.overrides.${node.name}.vmid in castle.yaml`];
  const holder = specifyNodeHolder(query.castle, node);
  const isHeld = volumes.some(({ vmid }) => vmid === holder.vmid);
  const planned = planOptions({ ...query, node });
  const attached = slots.map((slot, index) => {
    const { datastore, size } = wanted[index + 1] ?? {};
    const [volume, other] = volumes.filter((one) => one.storage === datastore && one.size === size);
    const twins = wanted
      .slice(Number(isHeld))
      .filter((one) => one.datastore === datastore && one.size === size);
    const volid = other === undefined && twins.length === 1 ? volume?.volid : undefined;
    return `--${slot} ${planned[slot]?.replace(/^[^,]+/, volid ?? "VOLUME")}`;
  });
  const uuid = readShape(node, "smbios1").get("uuid");
  // The first disk to boot from counts as the system disk, which is not kept. It is therefore a new one.
  const machine = isHeld
    ? `${holder.vmid} --name ${holder.name} --tags '${setSlotsTag([holder.tag], slots)}'`
    : `${node.vmid} --name ${node.name} --tags '${setSlotsTag([...machineTags(query.castle.name, node), UNSHAPED_TAG], slots)}' --${system} ${wanted[0].datastore}:1 --boot order=${system}`;
  const { pool } = query.connection;
  const rest = [
    ...attached,
    ...(uuid ? [`--smbios1 uuid=${uuid}`] : []),
    ...(pool ? [`--pool ${pool}`] : []),
  ].join(" ");
  return [
    `to keep the data disks, give them a VM again. As root on ${node.host}:`,
    `qm create ${machine} ${rest}`,
    ...(rest.includes("VOLUME")
      ? ["replace each VOLUME with the disk that had that slot, or omit the slot if its disk is lost"]
      : []),
    `then run castle replace ${node.name}, whose plan lists the disks that it keeps and those that it destroys`,
  ];
}

/** Proxmox generates the content of such a drive at each start. */
export async function freeCloudInitDrives(query: ProxmoxQuery): Promise<void> {
  const { client, signal } = query;
  for (const { host, storage, volid } of (await listLeftovers(query)).flatMap(({ drives }) => drives))
    await client.changeHost(host, `storage/${storage}/content/${encodeURIComponent(volid)}`, {
      method: "DELETE",
      signal,
    });
}
