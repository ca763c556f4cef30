import { CastleError } from "../../../support/errors/castle-error.ts";
import { type AssessedStep, assessStep } from "../quorum/plan.ts";
import { formatQuorum } from "../quorum/quorum-status.ts";
import type { Step } from "../quorum/step.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { poll } from "../../../support/poll.ts";
import type { NodeClients } from "../node-clients.ts";
import { type EtcdMembership, findMember, type MembershipRun, readEtcdMembership } from "./membership.ts";

/** Milliseconds to wait for a late member, or for a learner that is not promoted yet, before a step is refused. */
const QUORUM_TIMEOUT_MS = 30_000;

/** The end of a hint, after the harmless steps. */
export const LOST_ETCD_HINT =
  "only if most control planes have lost their disks, castle restore newest brings back a backup, or castle rebuild wipes all nodes for an empty cluster";
export const NO_MEMBERS_HINT = `castle status shows which machines are off; castle start switches them on, and castle ghosts shows why etcd does not respond; ${LOST_ETCD_HINT}`;

export interface GuardedStep {
  /** The planned change, for messages: "fortress-cp-2 leaves etcd". */
  readonly what: string;
  /** Derives the step from the current members; undefined: it no longer affects etcd. */
  readonly step: (membership: EtcdMembership) => Step | undefined;
  /** Milliseconds; 30 000 by default. */
  readonly timeout?: number;
}

/**
 * Every change to a control plane passes this check. It reads the current members and lets the change through only if
 * the planner considers it safe, or an outage without data loss. A refused change is checked again for a while, because
 * a recent restart may still be in progress.
 * @returns undefined if the change does not affect etcd
 * @throws CastleError lifecycle/quorum with the quorum counts
 */
export async function assertQuorumSafe(
  run: MembershipRun,
  clients: NodeClients,
  { what, step, timeout = QUORUM_TIMEOUT_MS }: GuardedStep,
): Promise<AssessedStep | undefined> {
  let last: AssessedStep | undefined;
  return poll<{ assessed: AssessedStep | undefined }>(
    async () => {
      const membership = await readEtcdMembership(run, clients);
      if (membership === undefined) return undefined;
      const wanted = step(membership);
      if (wanted === undefined) return { assessed: undefined };
      last = assessStep(membership.electorate, wanted);
      return last.verdict === "refused" ? undefined : { assessed: last };
    },
    { interval: 500, timeout, signal: run.signal, onTimeout: () => quorumError(what, last) },
  ).then(({ assessed }) => assessed);
}

/**
 * Checks that etcd keeps quorum while this node is down. Workers always pass.
 * @param what the planned change, for messages
 * @throws CastleError lifecycle/quorum
 */
export async function assertInterruptible(
  run: MembershipRun,
  clients: NodeClients,
  node: CastleNode,
  what: string,
): Promise<AssessedStep | undefined> {
  if (node.role === "worker") return undefined;
  return assertQuorumSafe(run, clients, {
    what,
    step: (membership) => {
      const member = findMember(membership, node);
      return member === undefined ? undefined : { kind: "interrupt", member: member.id };
    },
  });
}

function quorumError(what: string, assessed: AssessedStep | undefined): CastleError {
  if (assessed === undefined) {
    return new CastleError("lifecycle/quorum", {
      message: `${what}: no control plane reports the etcd members, so either quorum is lost or no control plane is reachable`,
      hint: NO_MEMBERS_HINT,
    });
  }
  return new CastleError("lifecycle/quorum", {
    message: `${what} is not safe: ${assessed.reason} (currently ${formatQuorum(assessed.before)})`,
    hint: "first recover the control planes that do not respond: castle status",
    details: { step: assessed.step, before: assessed.before, during: assessed.during, after: assessed.after },
  });
}
