import { NamedRef, type NamedRefOptions } from "../../gitops/named-ref.ts";
import type { ProxmoxConnection } from "../../machines/proxmox/connection.ts";
import { ProxmoxClient } from "../../machines/proxmox/proxmox-client.ts";

/** A lock in a place that all operators of a cluster can reach. */
export interface HeldLock {
  readonly text: string;
  /** Identifies exactly this state, for compare-and-swap. */
  readonly version: string;
}

/** Lock storage that is updated only by compare-and-swap: if two processes change the same state, only one succeeds. */
export interface LockBackend {
  /** For messages: the Git ref or the hypervisor. */
  readonly description: string;
  /** Undefined: the lock is free. */
  read(): Promise<HeldLock | undefined>;
  /**
   * Replaces the state that was read; undefined: there was none.
   * @returns the version of the new state; undefined: another process was faster
   */
  take(text: string, seen: HeldLock | undefined): Promise<string | undefined>;
  /** Replaces the text of this process's lock. @returns like `take`; undefined: the lock belongs to another process now */
  renew(text: string, own: HeldLock): Promise<string | undefined>;
  /** Does nothing if the lock belongs to another process now. */
  release(own: HeldLock): Promise<void>;
  close(): Promise<void>;
}

/** A ref in the GitOps repository, which every operator of the cluster can push to. */
export async function openGitBackend(
  castle: string,
  options: Omit<NamedRefOptions, "ref">,
): Promise<LockBackend> {
  const ref = `refs/castle/${castle}/lock`;
  const named = await NamedRef.open({ ...options, ref });
  return {
    description: `${ref} in ${options.url}`,
    read: async () => {
      const found = await named.read();
      return found === undefined ? undefined : { text: found.text, version: found.commit };
    },
    take: (text, seen) => named.write(text, seen?.version),
    renew: (text, own) => named.write(text, own.version),
    release: async ({ version }) => {
      await named.remove(version);
    },
    close: () => Promise.resolve(),
  };
}

/*
 * The lock is a resource pool of Proxmox without members, whose comment is the lock record. Creating a pool is the only
 * call that Proxmox refuses if another process was faster. To take over a dead holder's lock, a process creates the pool
 * with the next number, and the highest number holds the lock. Tags of a machine would not work: there may be no machine
 * yet, and Terraform owns its tags.
 */

interface LockPool {
  readonly id: string;
  readonly number: number;
  readonly comment: string;
}

export function createHypervisorBackend(
  castle: string,
  connection: ProxmoxConnection,
  signal: AbortSignal,
): LockBackend {
  const client = new ProxmoxClient(connection);
  const prefix = `castle-${castle}-lock-`;
  const pools = async (): Promise<readonly LockPool[]> => {
    const found = await client.pools(signal);
    return [...found]
      .flatMap(([id, comment]) => {
        const number = id.startsWith(prefix) ? Number(id.slice(prefix.length)) : Number.NaN;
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
      const before = seen === undefined ? [] : seen.version.split(",");
      const last = Math.max(0, ...before.map((id) => Number(id.slice(prefix.length))));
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
    close: () => client.close(),
  };
}
