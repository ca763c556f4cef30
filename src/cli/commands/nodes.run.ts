import { changeCastle, inspectCastle } from "../../operations/change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { requireInfrastructure } from "../../context/infrastructure.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { assertConfigsValid } from "../../context/validate-configs.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { findExtraDisks } from "../../lifecycle/infrastructure/data-disks.ts";
import {
  assertMachinesListed,
  readUnlistedNodes,
} from "../../lifecycle/infrastructure/ledger/unlisted-machines.ts";
import { askProviders } from "../../lifecycle/infrastructure/providers.ts";
import {
  assertAllowed,
  type NodeChangePlan,
  planRebuild,
  planReplace,
  planReset,
  planScale,
  planShift,
} from "../../lifecycle/nodes/change-plan.ts";
import { getNode, replaceNode } from "../../lifecycle/nodes/replace.ts";
import { scaleCastle } from "../../lifecycle/nodes/scale.ts";
import { shiftCastle } from "../../lifecycle/nodes/shift.ts";
import {
  planScaleEdit,
  planShiftEdit,
  type SpecEdit,
  type SpecSource,
} from "../../lifecycle/nodes/spec-edit.ts";
import { assertNoHandEdits } from "../../lifecycle/platform/gitops/plan.ts";
import { rebuild } from "../../lifecycle/reset/rebuild.ts";
import { reset } from "../../lifecycle/reset/reset.ts";
import type { UpResult } from "../../lifecycle/up/up.ts";
import { forgetRemovedSpare } from "../../operations/upgrade/spare-worker.ts";
import { describeExtraDisk, type ExtraDisk } from "../../machines/disks.ts";
import { formatQuorum } from "../../quorum/quorum-status.ts";
import { listAdopted, withNewMachines } from "../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { formatElapsed } from "../../support/format.ts";
import { confirmDeletion } from "../confirm-deletion.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import type { YesFlags } from "../flags.ts";
import { addLostVolumes, findLostVolumes } from "../lost-volumes.ts";
import { createCommand, formatWarnings, type ResultOf } from "../output.ts";
import { readScaleRequest, type ScaleRequestFlags } from "./scale-request.ts";
import { formatUpResult, type RaiseFlags, runUp } from "./up.run.ts";

interface NodeChangeFlags extends RaiseFlags, YesFlags {
  readonly dryRun: boolean;
}

interface ScaleFlags extends NodeChangeFlags, ScaleRequestFlags {
  readonly prune: boolean;
}

interface ShiftFlags extends NodeChangeFlags {
  readonly to: string;
  readonly pool?: string;
}

interface RebuildFlags extends NodeChangeFlags {
  readonly newIdentity: boolean;
}

type ResetFlags = Pick<NodeChangeFlags, "file" | "output" | "yes" | "dryRun" | "timeout">;

export const replaceOneNode = createCommand((context, flags: NodeChangeFlags, name: string) =>
  changeNodes(context, flags, {
    verb: "replace",
    resolve: (run) => Promise.resolve(getNode(run, name)),
    plan: planReplace,
    describeLoss: ({ machines }) =>
      machines[0]?.change === "wiped"
        ? `wipe the system disk of ${name} and add it to the cluster again`
        : `delete ${name} with its system disk and create it again`,
    operation: replaceNode,
  }),
);

export const scale = createCommand((context, flags: ScaleFlags, count?: number) => {
  const request = readScaleRequest(flags, count);
  return changeNodes(context, flags, {
    verb: "scale",
    resolve: async (run, source): Promise<SpecEdit> => {
      const edit = await planScaleEdit(run, source, request);
      return flags.prune ? { ...edit, pruned: await readUnlistedNodes(run) } : edit;
    },
    plan: planScale,
    describeLoss: ({ machines }) => {
      const [deleted, wiped] = ["deleted", "wiped"].map((wanted) =>
        machines.flatMap(({ name, change }) => (change === wanted ? [name] : [])).join(", "),
      );
      const losses = [
        deleted && `delete ${deleted} with their disks`,
        wiped && `wipe the system disks of ${wiped}`,
      ];
      return losses.filter(Boolean).join(", and ") || undefined;
    },
    operation: async (run, edit) => {
      await forgetRemovedSpare(run, edit);
      return scaleCastle(run, edit);
    },
  });
});

export const shift = createCommand((context, flags: ShiftFlags) => {
  const { to, pool } = flags;
  return changeNodes(context, flags, {
    verb: "shift",
    resolve: (run, source) => planShiftEdit(run, source, { to, pool }),
    plan: planShift,
    describeLoss: ({ machines }, { name, nodes }) => {
      if (machines.length === 0) return undefined;
      return `wipe all ${nodes.length} nodes of cluster ${name} and recreate it at ${to}`;
    },
    operation: shiftCastle,
  });
});

export const resetNodes = createCommand(async (context, { file, yes, dryRun, timeout }: ResetFlags) => {
  const castleContext = await loadCastle(context, file);
  if (dryRun) return previewChange(castleContext, "reset", planReset);
  const { castle } = castleContext;
  const what = `wipe all ${castle.nodes.length} nodes of cluster ${castle.name}`;
  await confirm(context, yes, addLostVolumes(context, yes, what, await findLostVolumes(castleContext)));
  const outcomes = await changeCastle(castleContext, { verb: "reset", timeout }, (run) => reset(run));
  const nodes = Object.entries(outcomes).map(([name, outcome]) => ({ name, outcome }));
  return {
    kind: "CastleReset",
    data: { castle: castle.name, nodes },
    text: `Cluster ${castle.name} is empty: ${nodes.map(({ name, outcome }) => `${name} ${outcome}`).join(", ")}.\nNext: castle up`,
  };
});

export const rebuildCastle = createCommand(async (context, flags: RebuildFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  if (flags.dryRun) return previewChange(castleContext, "rebuild", planRebuild);
  const { name, nodes } = castleContext.castle;
  const secrets = flags.newIdentity ? " with new secrets" : "";
  const what = `wipe all ${nodes.length} nodes of cluster ${name} and recreate it${secrets}`;
  await confirm(
    context,
    flags.yes,
    addLostVolumes(context, flags.yes, what, await findLostVolumes(castleContext)),
  );
  const raised = await runUp(castleContext, "rebuild", flags, async (run) => {
    await assertNoHandEdits(run);
    return rebuild(run, flags);
  });
  return formatUpResult(castleContext, raised);
});

/** An operation that changes which nodes a cluster has, or their addresses. */
interface NodeChange<Target> {
  readonly verb: "replace" | "scale" | "shift" | "reset" | "rebuild";
  /** Finds out what to change, without changing it. */
  readonly resolve: (run: CastleRun, source: SpecSource) => Promise<Target>;
  readonly plan: (run: CastleRun, target: Target) => Promise<NodeChangePlan>;
  /** What the user has to agree to; undefined if nothing is lost. */
  readonly describeLoss: (plan: NodeChangePlan, castle: Castle) => string | undefined;
  readonly operation: (run: CastleRun, target: Target) => Promise<UpResult>;
}

/** Plans a change, then prints the plan, or asks for confirmation and makes the change. */
async function changeNodes<Target extends CastleNode | SpecEdit>(
  context: Context,
  flags: NodeChangeFlags & { readonly prune?: boolean },
  { verb, operation, ...change }: NodeChange<Target>,
): Promise<ResultOf<"CastleMove">> {
  const castleContext = await loadCastle(context, flags.file);
  const { castle, path, text: spec } = castleContext;
  const { target, plan } = await inspectRunningCastle(castleContext, async (run) => {
    if (flags.prune !== true) await assertMachinesListed(run);
    const target = await change.resolve(run, { path, text: spec, file: flags.file });
    if ("castle" in target) await assertConfigsValid({ ...castleContext, castle: target.castle });
    const planned = await change.plan(run, target);
    // These commands delete every existing virtual machine that their plan names.
    const known = [...castle.nodes, ...("pruned" in target ? (target.pruned ?? []) : [])];
    const deleted = known.filter(
      (node) => !node.metal && planned.machines.some(({ name }) => name === node.name),
    );
    const renewed = listAdopted({ nodes: deleted }).map(({ name }) => name);
    if (renewed.length > 0 && verb !== "scale")
      await assertConfigsValid({ ...castleContext, castle: withNewMachines(castle, renewed) });
    if (verb === "replace" || verb === "shift")
      await askProviders(run, ({ manager }, own) => manager?.warnOfDroppedJobs(own, deleted, run.report));
    return { target, plan: { ...planned, extraDisks: await findExtraDisks(run, deleted) } };
  });
  if (flags.dryRun) return formatNodeChange(castle, verb, plan);
  assertAllowed(plan);
  const loss = change.describeLoss(plan, castle);
  if (loss !== undefined)
    await confirmDeletion(
      context,
      flags.yes,
      addLostVolumes(context, flags.yes, loss, plan.lost),
      plan.extraDisks,
    );
  const start = performance.now();
  const { result, warnings, absent } = await runUp(castleContext, verb, flags, async (run) => {
    await assertNoHandEdits(run);
    return operation(run, target);
  });
  const { kind, data, text } = formatNodeChange(castle, verb, plan, {
    ready: result.ready,
    all: Math.round(performance.now() - start),
  });
  const summary =
    absent.length === 0 ? text : text.replace("all nodes", `all nodes but ${absent.join(", ")}`);
  return { kind, data: { ...data, warnings }, text: [summary, ...formatWarnings(warnings)].join("\n") };
}

async function previewChange(
  context: CastleContext,
  verb: NodeChange<unknown>["verb"],
  plan: (run: CastleRun) => Promise<NodeChangePlan>,
): Promise<ResultOf<"CastleMove">> {
  return formatNodeChange(context.castle, verb, await inspectRunningCastle(context, plan));
}

/** @throws CastleError lifecycle/not-raised, lab/not-running */
async function inspectRunningCastle<T>(
  context: CastleContext,
  operation: (run: CastleRun) => Promise<T>,
): Promise<T> {
  await requireInfrastructure(context);
  return inspectCastle(context, {}, async (run) => {
    if (run === undefined) throw new Error("the lab was running a moment ago");
    return operation(run);
  });
}

function formatNodeChange(
  castle: Castle,
  verb: NodeChange<unknown>["verb"],
  plan: NodeChangePlan & { readonly extraDisks?: readonly ExtraDisk[] },
  milliseconds?: { readonly ready: number; readonly all: number },
): ResultOf<"CastleMove"> {
  const { edit, machines, votes, lost, occupied, records, notes, allowed, extraDisks = [] } = plan;
  const done = milliseconds !== undefined;
  const nothing = edit.length === 0 && machines.every(({ change }) => change === "empty already");
  return {
    kind: "CastleMove",
    data: {
      castle: castle.name,
      verb,
      done,
      allowed,
      edit,
      machines,
      quorum: votes.map(({ what, judged: { before, during, after, verdict, reason } }) => ({
        what,
        before,
        during,
        after,
        verdict,
        reason,
      })),
      lost,
      extraDisks,
      occupied,
      records,
      notes,
      ...(milliseconds === undefined ? {} : { milliseconds }),
      warnings: [],
    },
    text: done
      ? [
          `Cluster ${castle.name}: ${verb} finished in ${formatElapsed(milliseconds.all)}, all nodes Ready.`,
          ...dnsRecordLines(plan),
          "Next: castle status",
        ].join("\n")
      : [
          nothing
            ? `castle ${verb} would change nothing`
            : `castle ${verb} would make these changes to cluster ${castle.name}:`,
          ...extraDisks.map((disk) => `  ! destroy the additional disk ${describeExtraDisk(disk)}`),
          ...planLines(plan),
        ].join("\n"),
    exit: done || (nothing && allowed) ? 0 : 3,
  };
}

/** Changes that only the user can make, because castle does not manage the name server. */
function dnsRecordLines({ records }: Pick<NodeChangePlan, "records">): readonly string[] {
  return records.map(
    ({ host, address }) =>
      `  ! ${host} must resolve to ${address}: change its A record, or the router's forwarding rule`,
  );
}

const CHANGE_LABELS: Readonly<Record<string, string>> = {
  made: "created",
  "made anew": "recreated",
  "empty already": "already empty",
};

function planLines(plan: NodeChangePlan): readonly string[] {
  const { edit, machines, votes, lost, occupied, notes } = plan;
  return [
    ...lost.map((volume) => `  ! lose the data of the persistent volume ${volume}`),
    ...machines.map(({ name, address, change, from }) =>
      from === undefined
        ? `  ${name} (${address}) ${CHANGE_LABELS[change] ?? change}`
        : `  ${name} ${change} from ${from} to ${address}`,
    ),
    ...votes.flatMap(({ what, judged: { before, after, verdict, reason } }) => [
      `  ${what}: ${verdict}`,
      `      before ${formatQuorum(before)}; after ${formatQuorum(after)}`,
      ...(verdict === "safe" ? [] : [`      ${reason}`]),
    ]),
    ...occupied.map(
      ({ who, address, occupant }) => `  ✗ ${address}, intended for ${who}, is in use by ${occupant}`,
    ),
    ...dnsRecordLines(plan),
    ...(edit.length === 0 ? [] : ["  castle.yaml:", ...edit.map((line) => `    ${line}`)]),
    ...notes.map((note) => `  · ${note}`),
  ];
}
