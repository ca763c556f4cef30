import { assessStep } from "../../../cluster/infrastructure/quorum/plan.ts";
import type { VotingMembers } from "../../../cluster/infrastructure/quorum/quorum-status.ts";
import { simulateStep } from "../../../cluster/infrastructure/quorum/step.ts";
import { findLingeringNodes } from "./classes/lingering.ts";
import { findForeignDisks } from "./classes/other-castle.ts";
import { findRemovedData } from "./classes/removed-data.ts";
import { findSameName } from "./classes/same-name.ts";
import { findSamePeer } from "./classes/same-peer.ts";
import { findStuckLearners } from "./classes/stuck-learner.ts";
import { findUnknownMembers } from "./classes/unknown-member.ts";
import { findZombies } from "./classes/zombie.ts";
import type { Cure, Ghost, AssessedGhost, AssessedMemberStep, MemberStep } from "./ghost.ts";
import type { MembershipReport } from "./membership-report.ts";
import { findExpectedByAddress, isJoining, listEtcdMembers } from "./report-queries.ts";

/** In report order: the most disruptive class comes first. */
const classes = [
  findForeignDisks,
  findRemovedData,
  findSamePeer,
  findStuckLearners,
  findSameName,
  findUnknownMembers,
  findZombies,
  findLingeringNodes,
] as const;

/** Finds all ghosts in a report, one per subject. The effect of each cure on quorum is assessed in isolation. */
export function classify(membership: MembershipReport): AssessedGhost[] {
  const votingMembers = countVotingMembers(membership);
  const seen = new Set<string>();
  return classes
    .flatMap((find) => find(membership))
    .filter(({ subject }) => !seen.has(subject) && seen.add(subject))
    .map((ghost) => assessGhost(ghost, membership, votingMembers));
}

/** The voting members in this report. A member is healthy if its own node reports it as healthy. */
export function countVotingMembers(membership: MembershipReport): VotingMembers {
  const isHealthy = (id: string) => membership.nodes.some(({ etcd }) => etcd?.member === id && etcd.healthy);
  const listMembers = (learner: boolean) =>
    listEtcdMembers(membership)
      .filter((member) => member.learner === learner)
      .map(({ id, healthy }) => ({ id, healthy: healthy ?? isHealthy(id) }));
  return { voters: listMembers(false), learners: listMembers(true) };
}

function assessGhost(
  ghost: Ghost,
  membership: MembershipReport,
  votingMembers: VotingMembers,
): AssessedGhost {
  const quorum: AssessedMemberStep[] = [];
  let current = votingMembers;
  for (const step of membershipSteps(ghost, membership)) {
    quorum.push({ ...assessStep(current, step), step });
    current = simulateStep(current, step).after;
  }
  return { ...ghost, quorum, curable: quorum.every(({ verdict }) => verdict === "safe") };
}

/** How a cure changes etcd's membership: the member that leaves, and the one that then joins in its place. */
function membershipSteps({ cures }: Ghost, membership: MembershipReport): MemberStep[] {
  const steps = cures.flatMap((cure) => membershipStep(cure, membership));
  const removed = new Set(steps.map(({ member }) => member));
  // A waiting node joins automatically once no other member blocks it.
  const waiting = membership.nodes.filter(
    ({ name, etcd }) => isJoining(etcd) && !steps.some(({ member }) => member === name),
  );
  const freed = waiting.filter(({ name }) =>
    listEtcdMembers(membership).some(
      ({ id, peers, name: called }) =>
        removed.has(id) && (called === name || findExpectedByAddress(membership, peers)?.name === name),
    ),
  );
  return [...steps, ...freed.map(({ name }) => ({ kind: "add" as const, member: name }))];
}

function membershipStep(cure: Cure, { spec }: MembershipReport): MemberStep[] {
  switch (cure.kind) {
    case "remove-member":
      return [{ kind: "remove", member: cure.member }];
    case "wipe-etcd":
      return [{ kind: "add", member: cure.node }];
    case "reprovision":
      return spec.some(({ name, role }) => name === cure.node && role === "controlplane")
        ? [{ kind: "add", member: cure.node }]
        : [];
    case "wait":
    case "delete-node":
    case "expire":
    case "block-upgrade":
      return [];
    default:
      return cure satisfies never;
  }
}
