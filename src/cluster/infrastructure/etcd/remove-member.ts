import { CastleError } from "../../../support/errors/castle-error.ts";
import type { AssessedStep } from "../quorum/plan.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { poll } from "../../../support/poll.ts";
import { etcdRemoveMember } from "../../../clients/talos/etcd.ts";
import { type MembershipRun, readMembers } from "./membership.ts";
import { assertQuorumSafe } from "./quorum-guard.ts";
import type { NodeClients } from "../node-clients.ts";
import { isFailure } from "../../../support/errors/failure.ts";

/** Milliseconds for etcd to remove a member and to report that it is gone. */
const REMOVAL_TIMEOUT_MS = 30_000;
/** Milliseconds for one node's response; a member that has just regained quorum rejects requests for a few seconds. */
const ANSWER_TIMEOUT_MS = 10_000;

/**
 * Removes a member from etcd by its id through any control plane that responds, if the quorum allows it, and verifies
 * that it is gone. Succeeds if it was already removed.
 * @throws CastleError lifecycle/quorum before anything is touched, lifecycle/timed-out
 */
export async function removeMember(
  run: MembershipRun,
  clients: NodeClients,
  member: string,
): Promise<AssessedStep | undefined> {
  const assessed = await assertQuorumSafe(run, clients, {
    what: `Removing member ${member} from etcd`,
    step: ({ members }) => (members.some(({ id }) => id === member) ? { kind: "remove", member } : undefined),
  });
  await waitUntilRemoved(run, clients, { member, through: controlPlanes(run.castle) });
  return assessed;
}

export interface Removal {
  readonly member: string;
  /** The nodes that are asked to remove it, one after the other. */
  readonly through: readonly CastleNode[];
}

/**
 * Waits until etcd reports that a member is gone, and requests its removal while it is not. The caller has checked the
 * quorum.
 * @throws CastleError lifecycle/timed-out
 */
export async function waitUntilRemoved(
  run: MembershipRun,
  clients: NodeClients,
  { member, through }: Removal,
): Promise<void> {
  let last = "no control plane responded";
  await poll(
    async () => {
      const members = await readMembers(run, clients);
      if (members === undefined) return undefined;
      if (members.every(({ id }) => id !== member)) return true;
      last = (await requestRemoval(run, clients, { member, through })) ?? last;
      return undefined;
    },
    {
      interval: 250,
      timeout: REMOVAL_TIMEOUT_MS,
      signal: run.signal,
      onTimeout: () =>
        new CastleError("lifecycle/timed-out", {
          message: `etcd still lists member ${member} after ${REMOVAL_TIMEOUT_MS / 1000} s: ${last}`,
          hint: "castle ghosts; then run the same command again",
        }),
    },
  );
}

/** @returns why every node refused; undefined: one accepted */
async function requestRemoval(
  { signal }: MembershipRun,
  clients: NodeClients,
  { member, through }: Removal,
): Promise<string | undefined> {
  const refusals: string[] = [];
  for (const node of through) {
    try {
      await etcdRemoveMember(await clients.trusted(node), member, { signal, deadline: ANSWER_TIMEOUT_MS });
      return undefined;
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.code === "talos/not-found") return undefined;
      refusals.push(error.message);
    }
  }
  return refusals.join("; ");
}
