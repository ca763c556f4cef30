import type { CastleNode } from "../../spec/castle.ts";
import { lineDifference } from "../../spec/edit/line-difference.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import {
  affectNodes,
  type Effect,
  listDiskDeletions,
  listKeptDisks,
  listWipes,
} from "../../cluster/infrastructure/effects.ts";
import { listAdoptedDisks, listDataDisks } from "../../cluster/infrastructure/data-disks.ts";
import { resumeCommand } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { addressTakenError, findOccupiedAddresses } from "../../cluster/infrastructure/occupied-addresses.ts";
import { findChangedRecords } from "../../cluster/platform/dns-records.ts";
import { listCreations, planUpEffects } from "../../cluster/up/effects.ts";
import { checkLeavingDisks } from "./data-guard.ts";
import { describeScale, findAddedNodes, findRemovedNodes, includePruned } from "./scale.ts";
import { assertMovable, changesNodeAddresses } from "./shift.ts";
import { runForCastle, type SpecEdit } from "../../cluster/node/spec-edit.ts";
import { planVotes } from "../../cluster/node/votes.ts";
import { NO_CHANGES, type NodeChangePlan, planMachine } from "../../cluster/plan/node-change-plan.ts";
import { describeWipe, planWipeIfCreated } from "../reset/plan.ts";
import type { PlannedMachine } from "../../cluster/plan/documents.ts";

export async function planReplace(run: CastleRun, node: CastleNode): Promise<NodeChangePlan> {
  const { name } = node;
  const [votes, rest, disks] = await Promise.all([
    planVotes(run, [node], [node]),
    planUpEffects(run, [node]),
    listAdoptedDisks(run, [node]),
  ]);
  const machine = planMachine("made anew")(node);
  return {
    ...NO_CHANGES,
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
    ...NO_CHANGES,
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
  const { effects, votes, notes = [], refusals = [] }: NodeChangePlan = { ...NO_CHANGES, ...rest, machines };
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
