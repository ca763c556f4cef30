import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { callNode } from "./single-response.ts";

/** In bytes. */
export interface DiskSpace {
  readonly size: number;
  readonly free: number;
}

/**
 * The space of the file system mounted at a path, if there is one.
 * @throws CastleError talos/…
 */
export async function readDiskSpace(
  client: TalosClient,
  folder: string,
  settings: CallSettings = {},
): Promise<DiskSpace | undefined> {
  const { stats } = await callNode(client, calls.mounts, {}, settings);
  const found = stats.find(({ mountedOn }) => mountedOn === folder);
  return found && { size: Number(found.size), free: Number(found.available) };
}

/**
 * The mount points below /var/mnt of file systems that are on none of the node's disks, such as NFS shares.
 * @throws CastleError talos/…
 */
export async function listDisklessMounts(
  client: TalosClient,
  settings: CallSettings = {},
): Promise<string[]> {
  const { stats } = await callNode(client, calls.mounts, {}, settings);
  return stats
    .filter(
      ({ filesystem, mountedOn }) => mountedOn.startsWith("/var/mnt/") && !filesystem.startsWith("/dev/"),
    )
    .map(({ mountedOn }) => mountedOn);
}
