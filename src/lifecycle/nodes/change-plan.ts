import { CastleError } from "../../errors/castle-error.ts";
import { type AssessedStep, planSteps } from "../../quorum/plan.ts";
import type { Step } from "../../quorum/step.ts";
import { lineDifference } from "../../spec/edit/line-difference.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import type { CastleRun } from "../castle-run.ts";
import { queryOwnership } from "../../talos/node-ownership.ts";
import { type EtcdMembership, readEtcdMembership, findMember } from "../infrastructure/etcd/membership.ts";
import {
  type ClusterAccess,
  queryRunningCluster,
  withClusterAccess,
} from "../infrastructure/cluster-access.ts";
import { assertAddressesAvailable } from "../infrastructure/ledger/address-guard.ts";
import { checkLeavingDisks } from "./data-guard.ts";
import { findAddedNodes, findRemovedNodes, includePruned } from "./scale.ts";
import { type OccupiedAddress, findOccupiedAddresses } from "./occupied-addresses.ts";
import { type ChangedRecord, findChangedRecords } from "../platform/dns-records.ts";
import { assertMovable, changesNodeAddresses } from "./shift.ts";
import type { SpecEdit } from "./spec-edit.ts";
import { listLostVolumes } from "../../volumes/foreign.ts";

export interface PlannedMachine {
  readonly name: string;
  readonly address: string;
  readonly change: "made" | "deleted" | "made anew" | "moved" | "wiped" | "empty already";
  /** Its current address, if it moves. */
  readonly from?: string;
}

export interface PlannedVote {
  /** For messages: "fortress-cp-3 leaves etcd". */
  readonly what: string;
  readonly judged: AssessedStep;
}

/** What an operation will do, before it starts. */
export interface NodeChangePlan {
  /** Lines of castle.yaml that are removed and added. */
  readonly edit: readonly string[];
  readonly machines: readonly PlannedMachine[];
  /** The steps that change the etcd voters, each assessed after the previous ones. */
  readonly votes: readonly PlannedVote[];
  /** Persistent volumes whose data is lost. */
  readonly lost: readonly string[];
  /** New addresses at which another host responds. */
  readonly occupied: readonly OccupiedAddress[];
  /** DNS records that the user has to change afterward, because castle runs no name server there. */
  readonly records: readonly ChangedRecord[];
  readonly notes: readonly string[];
  readonly allowed: boolean;
}

const NOTHING = { edit: [], lost: [], occupied: [], records: [], notes: [] } as const;

export async function planReplace(run: CastleRun, node: CastleNode): Promise<NodeChangePlan> {
  const votes = await planVotes(run, [
    { node, kind: "remove" },
    { node, kind: "add" },
  ]);
  const machines = [planMachine("made anew")(node)];
  return { ...NOTHING, ...(await planVolumesLost(run, [node])), machines, votes, allowed: allowed(votes) };
}

export async function planScale(listed: CastleRun, edit: SpecEdit): Promise<NodeChangePlan> {
  const run = includePruned(listed, edit);
  const [removed, added] = [findRemovedNodes(run, edit), findAddedNodes(run, edit)];
  await assertAddressesAvailable(run, added);
  await checkLeavingDisks(run, removed, edit.castle);
  const votes = await planVotes(run, [
    ...removed.map((node) => ({ node, kind: "remove" as const })),
    ...added.map((node) => ({ node, kind: "add" as const })),
  ]);
  return {
    ...NOTHING,
    ...(await planVolumesLost(run, removed)),
    edit: lineDifference(edit.before, edit.text),
    machines: [...removed.map(planMachine("deleted")), ...added.map(planMachine("made"))],
    votes,
    allowed: allowed(votes),
  };
}

function planMachine(change: PlannedMachine["change"]) {
  const ofPhysical = change === "deleted" || change === "made anew" ? "wiped" : change;
  return ({ name, address, metal }: CastleNode): PlannedMachine => ({
    name,
    address,
    change: metal ? ofPhysical : change,
  });
}

/** If the API does not respond, a note says that the volumes are unknown. */
export async function planShift(run: CastleRun, edit: SpecEdit): Promise<NodeChangePlan> {
  const { castle } = run;
  const moves = changesNodeAddresses(run, edit);
  if (moves) assertMovable(castle);
  const [occupied, { votes, lost, notes }] = await Promise.all([
    findOccupiedAddresses(run, edit.castle),
    moves && (await hasCredentials(run))
      ? withClusterAccess(run, (access) => planWipeLosses(run, access))
      : { votes: [], lost: [], notes: [] },
  ]);
  const machines = castle.nodes.map(({ name, address }, index): PlannedMachine => {
    const to = edit.castle.nodes[index]?.address ?? address;
    return { name, address: to, change: "moved", from: address };
  });
  return {
    edit: lineDifference(edit.before, edit.text),
    machines: moves ? machines : [],
    votes,
    lost,
    occupied,
    records: findChangedRecords(run, edit.castle),
    notes: [`New addresses were probed ${run.infrastructure.probes}.`, ...notes],
    allowed: occupied.length === 0,
  };
}

/** The plan of `castle reset`. */
export async function planReset(run: CastleRun): Promise<NodeChangePlan> {
  return withClusterAccess(run, async (access) => {
    const [machines, losses] = await Promise.all([
      Promise.all(run.castle.nodes.map((node) => planWipe(run, access, node))),
      planWipeLosses(run, access),
    ]);
    return { ...NOTHING, ...losses, machines: machines.flat(), allowed: true };
  });
}

/** The plan of `castle rebuild`. A cluster that was never created has nothing to lose. */
export async function planRebuild(run: CastleRun): Promise<NodeChangePlan> {
  const losses = (await hasCredentials(run))
    ? await withClusterAccess(run, (access) => planWipeLosses(run, access))
    : {};
  const machines = run.castle.nodes.map(planMachine("made anew"));
  return { ...NOTHING, votes: [], ...losses, machines, allowed: true };
}

async function planWipe(
  { signal }: CastleRun,
  { clients, power }: ClusterAccess,
  node: CastleNode,
): Promise<readonly PlannedMachine[]> {
  if ((await power.state(node)) === "missing") return [];
  const { credentials } = clients;
  const endpoint = await clients.endpoint(node);
  const { kind } = await queryOwnership({ endpoint, name: node.name, credentials, signal });
  return [planMachine(kind === "new" ? "empty already" : "wiped")(node)];
}

async function hasCredentials({ store }: CastleRun): Promise<boolean> {
  return (await store.get("talosconfig")) !== undefined;
}

/** What is lost when all disks are wiped. */
async function planWipeLosses(run: CastleRun, access: ClusterAccess) {
  const [votes, { lost, notes }] = await Promise.all([planVotesLost(run, access), planVolumesLost(run)]);
  const summary =
    "All data in etcd and on the nodes' system disks is lost; secrets and certificates remain in the secret store.";
  return { votes, lost, notes: [summary, ...notes] };
}

async function planVotesLost(run: CastleRun, { clients }: ClusterAccess): Promise<readonly PlannedVote[]> {
  const membership = await readEtcdMembership(run, clients);
  if (membership === undefined) return [];
  const [judged] = planSteps(membership.electorate, [{ kind: "end" }]).steps;
  return judged === undefined ? [] : [{ what: "every node is wiped", judged }];
}

/** @param nodes undefined: all */
async function planVolumesLost(run: CastleRun, nodes?: readonly CastleNode[]) {
  if (nodes?.length === 0 || (await run.store.get("kubeconfig")) === undefined)
    return { lost: [], notes: [] };
  const names = nodes?.map(({ name }) => name);
  const lost = await queryRunningCluster(run, (api, signal) => listLostVolumes(api, signal, names));
  if (lost !== undefined) return { lost, notes: [] };
  return {
    lost: [],
    notes: ["Persistent volumes could not be listed: the Kubernetes API does not respond."],
  };
}

interface MembershipChange {
  readonly node: CastleNode;
  readonly kind: "remove" | "add";
}

/** @throws CastleError lifecycle/quorum if no control plane reports etcd's members */
async function planVotes(
  run: CastleRun,
  wanted: readonly MembershipChange[],
): Promise<readonly PlannedVote[]> {
  const voters = wanted.filter(({ node }) => node.role === "controlplane");
  if (voters.length === 0) return [];
  const membership = await withClusterAccess(run, ({ clients }) => readEtcdMembership(run, clients));
  if (membership === undefined) {
    throw new CastleError("lifecycle/quorum", {
      message: `None of the ${controlPlanes(run.castle).length} control planes reports the etcd members: either quorum is lost or none is reachable`,
      hint: "castle status shows which machines are off; castle up starts them, and castle ghosts shows why etcd does not respond",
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

function allowed(votes: readonly PlannedVote[]): boolean {
  return votes.every(({ judged }) => judged.verdict !== "refused");
}

/** Stops a refused plan before anything is touched. @throws CastleError lifecycle/quorum */
export function assertAllowed({ votes }: NodeChangePlan): void {
  const refused = votes.find(({ judged }) => judged.verdict === "refused");
  if (refused === undefined) return;
  const { what, judged } = refused;
  throw new CastleError("lifecycle/quorum", {
    message: `${what}: refused, ${judged.reason}`,
    hint: "nothing was changed; first recover the control planes that do not respond: castle status",
    details: { votes },
  });
}
