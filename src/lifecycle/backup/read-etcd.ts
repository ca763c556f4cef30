import { extractDatabase } from "../../backup/snapshot/integrity.ts";
import { EtcdHistory } from "../../backup/snapshot/history.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { readMemberStatus } from "../infrastructure/etcd/membership.ts";
import { etcdSnapshot } from "../../talos/etcd-snapshot.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { isFailure } from "../../errors/failure.ts";

type ControlPlane = Pick<CastleNode, "name" | "address">;

export interface EtcdReading {
  /** The control plane that it came from. */
  readonly node: ControlPlane;
  /** The database and its hash, checked. */
  readonly snapshot: Buffer;
  readonly history: EtcdHistory;
}

/**
 * Reads etcd from the member with the highest Raft index, which works without quorum too. If the transfer breaks off,
 * the next member is tried.
 * @throws CastleError talos/unreachable if no member responds, backup/damaged if none sent a complete snapshot
 */
export function readEtcd(castle: Castle, clients: NodeClients, signal: AbortSignal): Promise<EtcdReading> {
  return readEtcdFrom(castle.name, controlPlanes(castle), clients, signal);
}

/** Checks that `readEtcd` would find a member. @throws CastleError talos/unreachable */
export async function assertEtcdReadable(
  castle: Castle,
  clients: NodeClients,
  signal: AbortSignal,
): Promise<void> {
  if ((await sortByRaftIndex(controlPlanes(castle), clients, signal)).length === 0)
    throw noMemberError(castle.name);
}

/** Like `readEtcd`, without a spec. */
export async function readEtcdFrom(
  castle: string,
  nodes: readonly ControlPlane[],
  clients: NodeClients,
  signal: AbortSignal,
): Promise<EtcdReading> {
  const members = await sortByRaftIndex(nodes, clients, signal);
  let failure: unknown;
  for (const node of members) {
    try {
      const snapshot = await etcdSnapshot(await clients.trusted(node), { signal });
      return { node, snapshot, history: parseHistory(snapshot, node.name) };
    } catch (error) {
      if (!isFailure(error)) throw error;
      failure = error;
    }
  }
  throw failure instanceof Error ? failure : noMemberError(castle);
}

/** What a snapshot holds. @throws CastleError backup/damaged */
export function parseHistory(snapshot: Buffer, name: string): EtcdHistory {
  const database = extractDatabase(snapshot, name);
  try {
    return new EtcdHistory(database);
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause;
    throw new CastleError("backup/damaged", {
      message: `The etcd snapshot of ${name} cannot be read: ${cause.message}`,
      cause,
    });
  }
}

async function sortByRaftIndex(
  nodes: readonly ControlPlane[],
  clients: NodeClients,
  signal: AbortSignal,
): Promise<readonly ControlPlane[]> {
  const candidates = await Promise.all(
    nodes.map(async (node) => {
      const status = await readMemberStatus(clients, node, signal);
      return status === undefined || status.learner ? [] : [{ node, index: status.raftIndex }];
    }),
  );
  return candidates
    .flat()
    .toSorted((one, other) => Number(other.index - one.index))
    .map(({ node }) => node);
}

function noMemberError(castle: string): CastleError {
  return new CastleError("talos/unreachable", {
    message: `etcd does not respond on any control plane of cluster ${castle}`,
    hint: "castle start switches on machines that are off, and castle health shows other causes; if etcd is lost, run castle restore to recover from the latest backup",
  });
}
