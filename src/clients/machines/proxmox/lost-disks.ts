import type { CastleNode } from "../../../spec/castle.ts";
import { listHolders } from "./adopted-disks/inventory.ts";
import { isCloudInitDrive } from "./cloud-init.ts";
import { listOwnDataDisks } from "./disk-settings.ts";
import { placeDisks } from "./inheritance/layout.ts";
import { findPredecessors, type InheritanceQuery } from "./inheritance/records.ts";
import { listLeftovers } from "./leftover-volumes.ts";
import { listDiskWarnings } from "./storage/changes.ts";
import { readDiskInventory } from "./storage/inventory.ts";
import { listStorageContents } from "./storage-contents.ts";
import { listDisks } from "./virtual-machine.ts";

/** @see DiskManager.describeLost */
export async function describeLostDisks(
  query: InheritanceQuery,
  replaced: readonly Pick<CastleNode, "name">[],
): Promise<readonly string[]> {
  const [leftovers, holders] = await Promise.all([listLeftovers(query), listHolders(query)]);
  // The preflight refuses a node whose disks may still exist.
  const gone = leftovers.filter(
    ({ node, disks }) => disks.length === 0 && holders.every((one) => one.node !== node.name),
  );
  if (gone.length === 0) return [];
  const nodes = gone.map(({ node }) => node);
  const { client, signal } = query;
  const hosts = [...(await client.hosts(signal))].flatMap(([host, state]) =>
    state === "online" ? host : [],
  );
  const [contents, predecessors, inventory] = await Promise.all([
    listStorageContents(client, { hosts, withLocal: hosts }, signal),
    findPredecessors(query, nodes),
    readDiskInventory(query),
  ]);
  const notes = gone.flatMap(({ node, unread }) => {
    const old = predecessors.get(node.name);
    const { host, options } = old?.node.name === node.name ? old : { host: undefined, options: undefined };
    const wasAdopted = node.adopted !== undefined && node.adopted.like === undefined;
    if (options === undefined && !wasAdopted && replaced.every(({ name }) => name !== node.name)) return [];
    const slots = placeDisks(node);
    const stated = listDisks(node, query.connection)
      .map(({ size, datastore }, index) => `${slots[index]} (${size}GiB in ${datastore})`)
      .slice(1);
    const further = listOwnDataDisks(options ?? {}, node.vmid).slice(stated.length);
    if (stated.length + further.length === 0) return [];
    const doubt =
      unread.length === 0 ? "" : `, unless they are in ${unread.join(" or ")}, which cannot be read`;
    const replicas = contents.flatMap(({ volumes = [], ...place }) =>
      volumes
        .filter(({ vmid, volid }) => vmid === node.vmid && !isCloudInitDrive(volid))
        .map(({ volid }) => `${volid} on ${place.host}`),
    );
    const rescue =
      replicas.length === 0
        ? ""
        : `. They may have replicas: ${replicas.join(", ")}. To keep those, first set nodes.overrides.${node.name}.host to that host`;
    return `${node.name}: these data disks are gone with its machine${host === undefined ? "" : ` on ${host}`}${doubt}: ${[...stated, ...further].join(", ")}. The new machine has none of their data${rescue}`;
  });
  const storage = listDiskWarnings(
    { ...query, castle: { ...query.castle, nodes } },
    { ...inventory, disks: [] },
  );
  return [...notes, ...storage];
}
