import type { VotingMembers, Voter } from "./quorum-status.ts";

/** An operation on a control plane, in terms of its effect on the etcd voters. */
export type Step =
  /** The member is temporarily down and keeps its data: restart, reconfiguration, VIP move, upgrade. */
  | { readonly kind: "interrupt"; readonly member: string }
  /** The member leaves permanently, or is removed by ID. */
  | { readonly kind: "remove"; readonly member: string }
  /** A new member joins as a learner and is promoted once it is in sync. */
  | { readonly kind: "add"; readonly member: string }
  /** All members are wiped at the same time, which destroys etcd and its data. */
  | { readonly kind: "end" };

/** The voting members at the worst moment of the step, and after it. */
export interface StepEffect {
  readonly during: VotingMembers;
  readonly after: VotingMembers;
}

/** How a step changes the voting members; `assessStep` decides whether it is allowed. */
export function simulateStep(members: VotingMembers, step: Step): StepEffect {
  const { voters, learners } = members;
  switch (step.kind) {
    case "interrupt": {
      const away = (voter: Voter) => (voter.id === step.member ? { ...voter, healthy: false } : voter);
      return { during: { voters: voters.map(away), learners: learners.map(away) }, after: members };
    }
    case "remove": {
      const others = ({ id }: Voter) => id !== step.member;
      const after = { voters: voters.filter(others), learners: learners.filter(others) };
      return { during: after, after };
    }
    case "add": {
      if ([...voters, ...learners].some(({ id }) => id === step.member)) {
        return { during: members, after: members };
      }
      const newcomer = { id: step.member, healthy: true };
      return {
        during: { voters, learners: [...learners, newcomer] },
        after: { voters: [...voters, newcomer], learners },
      };
    }
    case "end": {
      const none = { voters: [], learners: [] };
      return { during: none, after: none };
    }
    default:
      return step satisfies never;
  }
}
