import { CastleError } from "../../../support/errors/castle-error.ts";
import { contentOf, FILE_STORAGES } from "./datastore-faults.ts";
import { isImageOf } from "../../../formats/proxmox/image-name.ts";
import { listLeftovers } from "./leftover-volumes.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { specifyHolder } from "./storage/disk.ts";
import { readDiskInventory } from "./storage/inventory.ts";

/** @throws CastleError infra/host-offline, infra/api-failed, because what is on such a host or datastore is unknown */
export async function listResources(query: ProxmoxQuery): Promise<readonly string[]> {
  const { castle, client, signal } = query;
  await assertHostsOnline(client, castle, { signal });
  const [pools, { hosts, guests, disks }, leftovers] = await Promise.all([
    client.pools(signal),
    readDiskInventory(query),
    // Proxmox deletes a VM even if it cannot delete its disks.
    listLeftovers(query),
  ]);
  const unread = leftovers
    .flatMap((one) =>
      one.unread.filter((name) => name === (one.node.datastore ?? query.connection.datastore)),
    )
    .at(0);
  if (unread !== undefined)
    throw new CastleError("infra/api-failed", { message: `The datastore ${unread} cannot be read` });
  // An earlier castle.yaml may have named another host or storage.
  const listImages = async (host: string) => {
    const storages = (await client.storages(host, signal)).filter(
      (one) => one.active !== false && FILE_STORAGES.has(one.type ?? "") && contentOf(one).includes("import"),
    );
    const volumes = await Promise.all(storages.map(({ storage }) => client.images(host, storage, signal)));
    return volumes
      .flat()
      .flatMap((one) => (isImageOf(castle.name, one) ? `the image ${one} on ${host}` : []));
  };
  const images = await Promise.all(
    [...hosts.keys()].filter((host) => hosts.get(host) === "online").map(listImages),
  );
  // A clone has another ID, and a new machine has either no name or no tags yet.
  const ids = new Set([...castle.nodes, specifyHolder(castle)].map(({ vmid }) => vmid));
  return [
    ...guests
      .filter(({ vmid, name, tags }) => ids.has(vmid) && [name, ...tags].join().includes(castle.name))
      .map(({ vmid }) => `the VM ${vmid}`),
    ...disks.map(({ volume }) => `the disk ${volume}`),
    ...leftovers.flatMap((one) => [...one.disks, ...one.drives]).map(({ volid }) => `the disk ${volid}`),
    ...images.flat(),
    ...[...pools.keys()].flatMap((id) => (id.includes(castle.name) ? `the pool ${id}` : [])),
  ];
}
