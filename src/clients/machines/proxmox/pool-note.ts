import type { ClusterNote } from "../provider.ts";
import { notePoolName } from "../../../formats/proxmox/pool-names.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";

/** The comment of a resource pool without members, which needs the same privileges as the lock. */
export function createPoolNote({ castle, connection, client, signal }: ProxmoxQuery): ClusterNote {
  const name = notePoolName(castle.name);
  // In any pool, because another operator's castle.yaml may name another.
  const find = async () => [...(await client.pools(signal))].find(([id]) => id.split("/").at(-1) === name);
  return {
    read: async () => (await find())?.[1],
    remove: async () => {
      const [id] = (await find()) ?? [];
      if (id !== undefined) await client.removePool(id, signal);
    },
    write: async (text) => {
      const [id] = (await find()) ?? [];
      if (id !== undefined && (await client.describePool(id, text, signal))) return;
      await client.makePool(
        connection.pool === undefined ? name : `${connection.pool}/${name}`,
        text,
        signal,
      );
    },
  };
}
