import type { LockBackend } from "../../../support/lock-backend.ts";
import { lockPoolPrefix } from "../../../formats/proxmox/pool-names.ts";
import type { ProxmoxQuery } from "./proxmox-client.ts";
import { assertQuorum } from "./quorum.ts";

/*
 * The lock is a resource pool of Proxmox without members, whose comment is the lock record. Creating a pool is the only
 * call that Proxmox refuses if another process was faster. To take over a dead holder's lock, a process creates the pool
 * with the next number, and the highest number holds the lock. Tags of a machine would not work: there may be no machine
 * yet, and Terraform owns its tags.
 *
 * With a resource pool for the machines, the lock is nested in it and inherits its permissions. A permission on the lock's
 * own path would not last: Proxmox deletes it with the pool.
 */

interface LockPool {
  readonly id: string;
  readonly number: number;
  readonly comment: string;
}

export function createPoolLock(
  castle: string,
  { connection, client, signal }: Omit<ProxmoxQuery, "castle">,
): LockBackend {
  const name = lockPoolPrefix(castle);
  const prefix = connection.pool === undefined ? name : `${connection.pool}/${name}`;
  // In any pool, because another operator's castle.yaml may name another.
  const parseNumber = (id: string) => {
    const leaf = id.slice(id.lastIndexOf("/") + 1);
    return leaf.startsWith(name) ? Number(leaf.slice(name.length)) : Number.NaN;
  };
  const pools = async (): Promise<readonly LockPool[]> => {
    const found = await client.pools(signal);
    return [...found]
      .flatMap(([id, comment]) => {
        const number = parseNumber(id);
        return Number.isInteger(number) ? [{ id, number, comment }] : [];
      })
      .toSorted((one, other) => other.number - one.number);
  };
  return {
    description: `a pool ${prefix}N on ${connection.endpoint}`,
    read: async () => {
      const [highest, ...lower] = await pools();
      if (highest === undefined) return undefined;
      return { text: highest.comment, version: [highest, ...lower].map(({ id }) => id).join(",") };
    },
    take: async (text, seen) => {
      // Proxmox would take 10 s to refuse the pool, which a shutdown on battery cannot spare.
      await assertQuorum(client, signal);
      const before = seen === undefined ? [] : seen.version.split(",");
      const last = Math.max(0, ...before.map(parseNumber));
      const own = `${prefix}${last + 1}`;
      if (!(await client.makePool(own, text, signal))) return undefined;
      // Two processes that read different states have created different pools: each withdraws if it sees the other's.
      const otherPools = (await pools()).filter(({ id }) => id !== own && !before.includes(id));
      if (otherPools.length > 0) {
        await client.removePool(own, signal);
        return undefined;
      }
      for (const id of before) await client.removePool(id, signal);
      return own;
    },
    renew: async (text, { version }) =>
      (await client.describePool(version, text, signal)) ? version : undefined,
    // Without the run's signal, so that an interrupted run still releases its lock.
    release: ({ version }) => client.removePool(version),
  };
}
