import { isImageOf } from "./image.ts";
import { assertHostsOnline } from "./offline-hosts.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { readDiskInventory } from "./storage/inventory.ts";

/** @throws CastleError infra/host-offline, because what is on such a host is unknown */
export async function listResources(query: ProxmoxQuery): Promise<readonly string[]> {
  const { castle, connection, client, signal } = query;
  await assertHostsOnline(client, castle, { signal });
  const [guests, pools, { disks }, images] = await Promise.all([
    client.guests(signal),
    client.pools(signal),
    readDiskInventory(query),
    Promise.all(connection.hosts.map((host) => client.images(host, connection.imageDatastore, signal))),
  ]);
  return [
    ...guests.flatMap(({ name, vmid }) => (name.includes(castle.name) ? `the VM ${vmid}` : [])),
    ...disks.map(({ volume }) => `the disk ${volume}`),
    ...images.flat().flatMap((volume) => (isImageOf(castle.name, volume) ? `the image ${volume}` : [])),
    ...[...pools.keys()].flatMap((id) => (id.includes(castle.name) ? `the pool ${id}` : [])),
  ];
}
