import { CastleError } from "../../support/errors/castle-error.ts";
import { type AssessedStep, planSteps } from "../infrastructure/quorum/plan.ts";
import type { Step } from "../infrastructure/quorum/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type ClusterAccess, withClusterAccess } from "../infrastructure/cluster-access.ts";
import { type EtcdMembership, readEtcdMembership, findMember } from "../infrastructure/etcd/membership.ts";
import { NO_MEMBERS_HINT } from "../infrastructure/etcd/quorum-guard.ts";

export interface PlannedVote {
  /** For messages: "fortress-cp-3 leaves etcd". */
  readonly what: string;
  readonly judged: AssessedStep;
}

interface MembershipChange {
  readonly node: CastleNode;
  readonly kind: "remove" | "add";
}

/** @throws CastleError lifecycle/quorum if no control plane reports etcd's members */
export async function planVotes(
  run: CastleRun,
  removed: readonly CastleNode[],
  added: readonly CastleNode[] = [],
): Promise<readonly PlannedVote[]> {
  const voters = [
    ...removed.map((node) => ({ node, kind: "remove" as const })),
    ...added.map((node) => ({ node, kind: "add" as const })),
  ].filter(({ node }) => node.role === "controlplane");
  if (voters.length === 0) return [];
  const membership = await withClusterAccess(run, ({ clients }) => readEtcdMembership(run, clients));
  if (membership === undefined) {
    throw new CastleError("lifecycle/quorum", {
      message: `None of the ${controlPlanes(run.castle).length} control planes reports the etcd members: either quorum is lost or none is reachable`,
      hint: NO_MEMBERS_HINT,
    });
  }
  const steps = voters.flatMap((vote) => membershipStep(membership, vote));
  const { steps: judged } = planSteps(
    membership.electorate,
    steps.map(({ step }) => step),
  );
  return judged.map((verdict, index) => ({ what: steps[index]?.what ?? "", judged: verdict }));
}

function membershipStep(
  membership: EtcdMembership,
  { node, kind }: MembershipChange,
): readonly { what: string; step: Step }[] {
  if (kind === "add") {
    return [
      { what: `${node.name} joins as a learner and is promoted`, step: { kind, member: `new ${node.name}` } },
    ];
  }
  const member = findMember(membership, node);
  if (member === undefined) return [];
  return [{ what: `${node.name} (member ${member.id}) leaves etcd`, step: { kind, member: member.id } }];
}

/** Returns the step in which all etcd members are wiped; none if etcd does not respond. */
export async function planVotesLost(
  run: CastleRun,
  { clients }: ClusterAccess,
): Promise<readonly PlannedVote[]> {
  const membership = await readEtcdMembership(run, clients);
  if (membership === undefined) return [];
  const [judged] = planSteps(membership.electorate, [{ kind: "end" }]).steps;
  return judged === undefined ? [] : [{ what: "every node is wiped", judged }];
}

/** @throws CastleError lifecycle/quorum */
export function assertVotesAllowed(votes: readonly PlannedVote[]): void {
  const refused = votes.find(({ judged }) => judged.verdict === "refused");
  if (refused === undefined) return;
  const { what, judged } = refused;
  throw new CastleError("lifecycle/quorum", {
    message: `${what}: refused, ${judged.reason}`,
    hint:
      judged.after.voters === 0 && judged.before.healthy > 0
        ? "nothing was changed; first add control planes: castle scale --control-planes 3"
        : "nothing was changed; first recover the control planes that do not respond: castle status",
    details: { votes },
  });
}
