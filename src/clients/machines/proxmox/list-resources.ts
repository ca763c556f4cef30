import { contentOf } from "./datastore-faults.ts";
import { isImageOf } from "./image.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { specifyHolder } from "./storage/disk.ts";
import { readDiskInventory } from "./storage/inventory.ts";

/** @throws CastleError infra/host-offline, because what is on such a host is unknown */
export async function listResources(query: ProxmoxQuery): Promise<readonly string[]> {
  const { castle, client, signal } = query;
  await assertHostsOnline(client, castle, { signal });
  const [pools, { hosts, guests, disks }] = await Promise.all([
    client.pools(signal),
    readDiskInventory(query),
  ]);
  // An earlier castle.yaml may have named another host or storage.
  const listImages = async (host: string) => {
    const storages = (await client.storages(host, signal)).filter(
      (one) => one.active !== false && contentOf(one).includes("import"),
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
    ...images.flat(),
    ...[...pools.keys()].flatMap((id) => (id.includes(castle.name) ? `the pool ${id}` : [])),
  ];
}
