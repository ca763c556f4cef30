import {
  type VotingMembers,
  type QuorumStatus,
  hasQuorum,
  getQuorumStatus,
  formatQuorum,
} from "./quorum-status.ts";
import { type Step, simulateStep } from "./step.ts";

export type Verdict =
  /** Quorum holds before, during and after. */
  | "safe"
  /** A single control plane: no data is lost, but etcd is unavailable until it is back. */
  | "outage"
  /** The cluster and all its data are destroyed; only commands meant to do that may proceed. */
  | "end"
  /** Must not be done: quorum would be lost, or is lost already. */
  | "refused";

/** One assessed step: what `--dry-run` prints. */
export interface AssessedStep {
  readonly step: Step;
  readonly before: QuorumStatus;
  readonly during: QuorumStatus;
  readonly after: QuorumStatus;
  readonly verdict: Verdict;
  /** A one-line explanation with the quorum counts. */
  readonly reason: string;
}

export interface QuorumPlan {
  readonly steps: readonly AssessedStep[];
  /** All steps are allowed if they run one at a time, in this order. */
  readonly allowed: boolean;
}

/** etcd allows one learner at a time (its default, --max-learners 1). */
const MAX_LEARNERS = 1;

/** Assesses one step that changes a control plane. Every such step goes through this function. */
export function assessStep(members: VotingMembers, step: Step): AssessedStep {
  const { during, after } = simulateStep(members, step);
  const statuses = {
    before: getQuorumStatus(members),
    during: getQuorumStatus(during),
    after: getQuorumStatus(after),
  };
  return { step, ...statuses, ...decideVerdict(members, step, statuses) };
}

/** Assesses steps that follow one another; steps after a refused one are assessed as if that one were left out. */
export function planSteps(members: VotingMembers, steps: readonly Step[]): QuorumPlan {
  const judged: AssessedStep[] = [];
  let current = members;
  for (const step of steps) {
    const verdict = assessStep(current, step);
    judged.push(verdict);
    if (verdict.verdict !== "refused") current = simulateStep(current, step).after;
  }
  return { steps: judged, allowed: judged.every(({ verdict }) => verdict !== "refused") };
}

function decideVerdict(
  { voters, learners }: VotingMembers,
  step: Step,
  { before, during, after }: Record<"before" | "during" | "after", QuorumStatus>,
): Pick<AssessedStep, "verdict" | "reason"> {
  const known = step.kind !== "end" && [...voters, ...learners].some(({ id }) => id === step.member);
  switch (step.kind) {
    case "interrupt":
      // A member list implies quorum. If fewer voters than that responded, an unresponsive one may still be voting.
      if (hasQuorum(before) && !voters.some(({ id, healthy }) => id === step.member && healthy)) {
        return safe(`it does not count toward quorum: ${formatQuorum(before)}`);
      }
      if (voters.length === 1 && known)
        return { verdict: "outage", reason: "it is the only voter: the API is unavailable until it is back" };
      if (hasQuorum(during)) return safe(`while it is down: ${formatQuorum(during)}`);
      return refused(`quorum would be lost while it is down: ${formatQuorum(during)}`);
    case "remove":
      if (!known) return safe("it is no longer a member");
      if (!hasQuorum(before))
        return refused(`quorum is lost, so no member can be removed: ${formatQuorum(before)}`);
      if (after.voters === 0) return refused("it is the last voter: removing it would destroy the cluster");
      if (hasQuorum(after)) return safe(`results in ${formatQuorum(after)}`);
      return refused(`quorum would be lost: ${formatQuorum(after)}`);
    case "add":
      if (known) return safe("it is already a member");
      if (!hasQuorum(before))
        return refused(`quorum is lost, so no member can join: ${formatQuorum(before)}`);
      if (learners.length >= MAX_LEARNERS)
        return refused("another learner must be promoted or removed first");
      return safe(`results in ${formatQuorum(after)}`);
    case "end":
      return { verdict: "end", reason: `etcd and all its data are deleted: ${formatQuorum(before)}` };
    default:
      return step satisfies never;
  }
}

function safe(reason: string): Pick<AssessedStep, "verdict" | "reason"> {
  return { verdict: "safe", reason };
}

function refused(reason: string): Pick<AssessedStep, "verdict" | "reason"> {
  return { verdict: "refused", reason };
}
