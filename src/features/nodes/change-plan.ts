import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode, Castle } from "../../spec/castle.ts";
import { lineDifference } from "../../spec/edit/line-difference.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import {
  affectNodes,
  listDiskDeletions,
  listKeptDisks,
  listWipes,
  type Effect,
} from "../../cluster/infrastructure/effects.ts";
import { type ClusterAccess, withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { listAdoptedDisks, listDataDisks } from "../../cluster/infrastructure/data-disks.ts";
import { resumeCommand } from "../../cluster/infrastructure/ledger/unfinished.ts";
import {
  addressTakenError,
  findOccupiedAddresses,
  type OccupiedAddress,
} from "../../cluster/infrastructure/occupied-addresses.ts";
import { type ChangedRecord, findChangedRecords } from "../../cluster/platform/dns-records.ts";
import { foreignNodeError } from "../reset/wipe-node.ts";
import type { ChangePlan } from "../../cluster/change/change-plan.ts";
import { listCreations, planUpEffects } from "../up/effects.ts";
import { checkLeavingDisks } from "./data-guard.ts";
import { findAddedNodes, findRemovedNodes, includePruned, describeScale } from "./scale.ts";
import { assertMovable, changesNodeAddresses } from "./shift.ts";
import { type SpecEdit, runForCastle } from "../../cluster/node/spec-edit.ts";
import { planVotes, planVotesLost, type PlannedVote } from "../../cluster/node/votes.ts";

export interface PlannedMachine {
  readonly name: string;
  readonly address: string;
  readonly change: "made" | "deleted" | "made anew" | "moved" | "wiped" | "empty already";
  /** Its current address, if it moves. */
  readonly from?: string;
}

/** What an operation will do, before it starts. */
export interface NodeChangePlan extends ChangePlan {
  /** Lines of castle.yaml that are removed and added. */
  readonly edit: readonly string[];
  readonly machines: readonly PlannedMachine[];
  /** The steps that change the etcd voters, each assessed after the previous ones. */
  readonly votes: readonly PlannedVote[];
  /** New addresses at which another host responds. */
  readonly occupied: readonly OccupiedAddress[];
  /** DNS records that the user has to change afterward, because castle runs no name server there. */
  readonly records: readonly ChangedRecord[];
}

const NOTHING = { edit: [], votes: [], occupied: [], records: [] } as const;

export async function planReplace(run: CastleRun, node: CastleNode): Promise<NodeChangePlan> {
  const { name } = node;
  const [votes, rest, disks] = await Promise.all([
    planVotes(run, [node], [node]),
    planUpEffects(run, [node]),
    listAdoptedDisks(run, [node]),
  ]);
  const machine = planMachine("made anew")(node);
  return {
    ...NOTHING,
    effects: [...listRemovals([node]), ...listKeptDisks(disks), ...listCreations([node]), ...rest.effects],
    notes: rest.notes,
    replacesEtcd: rest.replacesEtcd,
    question:
      machine.change === "wiped"
        ? `wipe the system disk of ${name} and add it to the cluster again`
        : `delete ${name} with its system disk and create it again`,
    // A recreated node no longer needs an unfinished repair either.
    finishes: (other) => "node" in other && other.node === name,
    machines: [machine],
    votes,
  };
}

export async function planScale(listed: CastleRun, edit: SpecEdit): Promise<NodeChangePlan> {
  const run = includePruned(listed, edit);
  const [removed, added] = [findRemovedNodes(run, edit), findAddedNodes(run, edit)];
  const emptied = await checkLeavingDisks(run, removed, edit.castle);
  const [votes, rest, disks] = await Promise.all([
    planVotes(run, removed, added),
    planUpEffects(runForCastle(run, edit), added),
    emptied.length === 0 ? [] : listDataDisks(run),
  ]);
  const command = resumeCommand(describeScale(listed, edit));
  const names = removed.map(({ name }) => name).join(", ");
  return {
    ...NOTHING,
    effects: [
      ...listRemovals(removed),
      ...listDiskDeletions(disks.filter(({ node }) => emptied.includes(node))),
      ...listEdits(edit),
      ...listCreations(added),
      ...rest.effects,
    ],
    notes: rest.notes,
    replacesEtcd: rest.replacesEtcd,
    question: names === "" ? undefined : `remove ${names} from cluster ${run.castle.name}`,
    before: run.castle,
    after: edit.castle,
    finishes: (other) => resumeCommand(other) === command,
    edit: lineDifference(edit.before, edit.text),
    machines: [...removed.map(planMachine("deleted")), ...added.map(planMachine("made"))],
    votes,
  };
}

/** A physical machine is wiped instead of deleted. */
export function listRemovals(nodes: readonly CastleNode[]): readonly Effect[] {
  return nodes.flatMap((node) => [
    ...affectNodes("drain", [node]),
    ...(node.metal ? listWipes([node]) : affectNodes("delete-machine", [node])),
  ]);
}

function listEdits({ before, text }: SpecEdit): readonly Effect[] {
  return before === text ? [] : [{ kind: "edit-spec" }];
}

function planMachine(change: PlannedMachine["change"]) {
  const ofPhysical = change === "deleted" || change === "made anew" ? "wiped" : change;
  return ({ name, address, metal }: CastleNode): PlannedMachine => ({
    name,
    address,
    change: metal ? ofPhysical : change,
  });
}

export async function planShift(run: CastleRun, edit: SpecEdit): Promise<NodeChangePlan> {
  const { castle } = run;
  const moves = changesNodeAddresses(run, edit);
  if (moves) assertMovable(castle);
  const moved = moves ? castle.nodes : [];
  const [occupied, rest] = await Promise.all([
    findOccupiedAddresses(run, edit.castle),
    moves ? planWipeIfCreated(run) : planUpEffects(run),
  ]);
  const machines = moved.map(({ name, address }, index): PlannedMachine => {
    const to = edit.castle.nodes[index]?.address ?? address;
    return { name, address: to, change: "moved", from: address };
  });
  const { effects, votes, notes = [], refusals = [] }: NodeChangePlan = { ...NOTHING, ...rest, machines };
  return {
    ...rest,
    effects: [
      ...effects,
      ...affectNodes("delete-machine", moved),
      ...listKeptDisks(await listAdoptedDisks(run, moved)),
      ...listEdits(edit),
      ...listCreations(moved),
    ],
    question: moves ? `${describeWipe(castle)} and recreate it at ${machines[0]?.address}` : undefined,
    refusals: [
      ...(occupied.length === 0 ? [] : [addressTakenError(occupied, "shift to other addresses")]),
      ...refusals,
    ],
    edit: lineDifference(edit.before, edit.text),
    machines,
    votes,
    occupied,
    records: findChangedRecords(run, edit.castle),
    notes: [`New addresses were probed ${run.infrastructure.probes}.`, ...notes],
  };
}

/** The plan of `castle reset` for nodes that cannot be queried. */
export function planFullWipe(castle: Castle): NodeChangePlan {
  return {
    ...NOTHING,
    effects: [...listWipes(castle.nodes), { kind: "delete-etcd" }],
    question: describeWipe(castle),
    machines: castle.nodes.map(planMachine("wiped")),
    notes: [
      "All data in etcd and on the nodes' system disks is lost; secrets and certificates remain in the secret store.",
    ],
  };
}

function describeWipe({ name, nodes }: Castle): string {
  return `wipe all ${nodes.length} nodes of cluster ${name}`;
}

/** The plan of `castle reset`. */
export async function planReset(run: CastleRun): Promise<NodeChangePlan> {
  const { castle } = run;
  if ((await run.store.get("talosconfig")) === undefined) {
    throw new CastleError("lifecycle/not-raised", {
      message: `Cluster ${castle.name} has no credentials in ${run.store.description}, so its nodes cannot be reset`,
      hint: "run castle secrets recover if the store's file was lost; otherwise castle down deletes the machines with their system disks",
    });
  }
  return withClusterAccess(run, async (access) => {
    const [states, votes] = await Promise.all([
      Promise.all(castle.nodes.map((node) => readState(run, access, node))),
      planVotesLost(run, access),
    ]);
    const select = (...wanted: typeof states) =>
      castle.nodes.filter((_, index) => wanted.some((state) => state === states[index]));
    const wiped = select("ours", "silent", "stopped");
    const full = planFullWipe(castle);
    return {
      ...full,
      effects: [...affectNodes("start", select("stopped")), ...listWipes(wiped), { kind: "delete-etcd" }],
      refusals: select("stranger").map(foreignNodeError),
      notes: [
        ...(full.notes ?? []),
        ...select("silent").map(({ name }) => `${name} does not respond; no node is wiped until it does.`),
      ],
      machines: select("ours", "silent", "stopped", "new").map((node) =>
        planMachine(wiped.includes(node) ? "wiped" : "empty already")(node),
      ),
      votes,
    };
  });
}

/** A cluster that was never created has nothing to wipe. */
export async function planWipeIfCreated(run: CastleRun): Promise<NodeChangePlan> {
  if ((await run.store.get("talosconfig")) !== undefined) return planReset(run);
  return { ...NOTHING, effects: [{ kind: "delete-etcd" }], machines: [] };
}

/** The plan of `castle rebuild`, which abandons any interrupted operation. */
export function planRebuild(castle: Castle, wipe: NodeChangePlan, hasNewSecrets: boolean): NodeChangePlan {
  const missing = castle.nodes.filter((node) => wipe.machines.every(({ name }) => name !== node.name));
  return {
    ...wipe,
    effects: [...wipe.effects, ...listCreations(missing), ...affectNodes("join", castle.nodes)],
    question: `${describeWipe(castle)} and recreate it${hasNewSecrets ? " with new secrets" : ""}`,
    finishes: () => true,
    machines: castle.nodes.map(planMachine("made anew")),
  };
}

async function readState({ signal }: CastleRun, { clients, power }: ClusterAccess, node: CastleNode) {
  const state = await power.state(node);
  if (state === "missing" || state === "stopped") return state;
  const { credentials } = clients;
  const endpoint = await clients.endpoint(node);
  return (await queryOwnership({ endpoint, name: node.name, credentials, signal })).kind;
}
