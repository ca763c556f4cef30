import { extractDatabase } from "../../../clients/etcd/integrity.ts";
import { EtcdHistory } from "../../../clients/etcd/history.ts";
import { assertSnapshotFits, MAX_SNAPSHOT_BYTES } from "../../../clients/etcd/size.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { readMemberStatus } from "../../infrastructure/etcd/membership.ts";
import { etcdSnapshot } from "../../../clients/talos/etcd-snapshot.ts";
import type { NodeClients } from "../../infrastructure/node-clients.ts";
import { isFailure } from "../../../support/errors/failure.ts";

type ControlPlane = Pick<CastleNode, "name" | "address">;

export const SNAPSHOT_STEP = { id: "snapshot", title: "etcd snapshot taken" };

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
 * @throws CastleError talos/unreachable if no member responds, backup/damaged if none sent a complete snapshot,
 *   backup/too-large
 */
export function readEtcd(castle: Castle, clients: NodeClients, signal: AbortSignal): Promise<EtcdReading> {
  return readEtcdFrom(castle.name, controlPlanes(castle), clients, signal);
}

/** Checks that `readEtcd` would find a member. @throws CastleError talos/unreachable, backup/too-large */
export async function assertEtcdReadable(
  castle: Castle,
  clients: NodeClients,
  signal: AbortSignal,
): Promise<void> {
  await selectMembers(castle.name, controlPlanes(castle), clients, signal);
}

/** Like `readEtcd`, without a spec. */
export async function readEtcdFrom(
  castle: string,
  nodes: readonly ControlPlane[],
  clients: NodeClients,
  signal: AbortSignal,
): Promise<EtcdReading> {
  let failure: unknown;
  for (const { node, size } of await selectMembers(castle, nodes, clients, signal)) {
    try {
      const snapshot = await etcdSnapshot(await clients.trusted(node), size, { signal });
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

async function selectMembers(
  castle: string,
  nodes: readonly ControlPlane[],
  clients: NodeClients,
  signal: AbortSignal,
) {
  const members = await listMembers(nodes, clients, signal);
  const [first] = members;
  if (first === undefined) throw noMemberError(castle);
  // A member that has lost its peers may be both smaller and far behind, so it is no substitute.
  assertSnapshotFits(first.node.name, first.size);
  return members.filter(({ size }) => size <= MAX_SNAPSHOT_BYTES);
}

export interface ReadableMember {
  readonly node: ControlPlane;
  readonly index: bigint;
  readonly size: number;
}

/** The voting members that respond, with the bytes of their databases. The highest Raft index comes first. */
export async function listMembers(
  nodes: readonly ControlPlane[],
  clients: NodeClients,
  signal: AbortSignal,
): Promise<readonly ReadableMember[]> {
  const candidates = await Promise.all(
    nodes.map(async (node) => {
      const status = await readMemberStatus(clients, node, signal);
      return status === undefined || status.learner
        ? []
        : [{ node, index: status.raftIndex, size: status.size }];
    }),
  );
  return candidates.flat().toSorted((one, other) => Number(other.index - one.index));
}

function noMemberError(castle: string): CastleError {
  return new CastleError("talos/unreachable", {
    message: `etcd does not respond on any control plane of cluster ${castle}`,
    hint: "castle start switches on machines that are off, and castle health shows other causes; if etcd is lost, run castle restore to recover from the latest backup",
  });
}
