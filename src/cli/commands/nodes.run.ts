import type { Reviewed } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { assertConfigsValid } from "../../cluster/context/validate-configs.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { nameVolume, selectAffected, listDeletedDisks } from "../../cluster/infrastructure/effects.ts";
import {
  assertMachinesListed,
  readUnlistedNodes,
} from "../../cluster/infrastructure/ledger/unlisted-machines.ts";
import {
  type NodeChangePlan,
  planRebuild,
  planReplace,
  planReset,
  planScale,
  planShift,
  planFullWipe,
  planWipeIfCreated,
} from "../../features/nodes/change-plan.ts";
import { getNode, replaceNode } from "../../features/nodes/replace.ts";
import { scaleCastle } from "../../features/nodes/scale.ts";
import { shiftCastle } from "../../features/nodes/shift.ts";
import {
  planScaleEdit,
  planShiftEdit,
  type SpecEdit,
  type SpecSource,
} from "../../cluster/node/spec-edit.ts";
import { rebuild } from "../../features/reset/rebuild.ts";
import { reset } from "../../features/reset/reset.ts";
import { planMachineRestarts } from "../../features/up/effects.ts";
import type { UpResult } from "../../features/up/up.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { forgetRemovedSpare } from "../../features/upgrade/spare-worker.ts";
import { formatQuorum } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import { listWithEntries, withNewMachines } from "../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { formatElapsed } from "../../support/format.ts";
import type { Context } from "../context.ts";
import type { YesFlags, BudgetFlags } from "../flags.ts";
import { createCommand, formatWarnings, type ResultOf } from "../output.ts";
import { readScaleRequest, type ScaleRequestFlags } from "./scale-request.ts";
import { formatUpResult, type RaiseFlags, runUp } from "./up.run.ts";
import { assertDurable, createRotationStore, type KeyLossFlags } from "../../features/rotate/durable.ts";

interface NodeChangeFlags extends RaiseFlags, YesFlags {
  readonly dryRun: boolean;
}

interface ScaleFlags extends NodeChangeFlags, ScaleRequestFlags, BudgetFlags {
  readonly prune: boolean;
}

interface ShiftFlags extends NodeChangeFlags {
  readonly to: string;
  readonly addressRange?: string;
  readonly pool?: string;
}

interface RebuildFlags extends NodeChangeFlags, KeyLossFlags {
  readonly newClusterSecrets: boolean;
  readonly newIdentity: boolean;
}

type ResetFlags = Pick<NodeChangeFlags, "file" | "output" | "yes" | "dryRun" | "timeout">;

/** A dry run lists refusals and exits with 3. An address that cannot be used is an error of the request instead. */
function isReported({ code }: CastleError): boolean {
  return code !== "lifecycle/quarantined" && code !== "lifecycle/address-changed";
}

export const replaceOneNode = createCommand((context, flags: NodeChangeFlags & BudgetFlags, name: string) =>
  changeNodes(context, flags, {
    verb: "replace",
    resolve: (run) => Promise.resolve(getNode(run, name)),
    plan: planReplace,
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
    operation: async (run, edit) => {
      await forgetRemovedSpare(run, edit);
      return scaleCastle(run, edit);
    },
  });
});

export const shift = createCommand((context, flags: ShiftFlags) => {
  const { to, addressRange: pool = flags.pool } = flags;
  return changeNodes(context, flags, {
    verb: "shift",
    resolve: (run, source) => planShiftEdit(run, source, { to, pool }),
    plan: planShift,
    operation: shiftCastle,
  });
});

export const resetNodes = createCommand(async (context, flags: ResetFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  const { castle } = castleContext;
  const { result: outcomes, ...reviewed } = await runChange(castleContext, flags, {
    verb: "reset",
    reports: isReported,
    plan: planReset,
    planWithoutLab: () => planFullWipe(castle),
    apply: (run) => reset(run),
  });
  if (outcomes === undefined) return formatNodeChange(castle, "reset", reviewed);
  const nodes = Object.entries(outcomes).map(([name, outcome]) => ({ name, outcome }));
  return {
    kind: "CastleReset",
    data: { castle: castle.name, nodes },
    text: `Cluster ${castle.name} is empty: ${nodes.map(({ name, outcome }) => `${name} ${outcome}`).join(", ")}.\nNext: castle up`,
  };
});

export const rebuildCastle = createCommand(async (context, flags: RebuildFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  const { castle } = castleContext;
  const renews = flags.newClusterSecrets || flags.newIdentity;
  if (renews) await assertDurable(castleContext, flags);
  const openStore = (run: CastleRun) =>
    renews ? createRotationStore(castleContext, run, flags, "rebuild --new-cluster-secrets") : undefined;
  const { raised, ...reviewed } = await runUp(castleContext, flags, {
    verb: "rebuild",
    reports: isReported,
    plan: async (run) => {
      const plan = planRebuild(castle, await planWipeIfCreated(run), renews);
      return { ...plan, effects: [...plan.effects, ...(await planMachineRestarts(run, run.castle.nodes))] };
    },
    planWithoutLab: () => planRebuild(castle, planFullWipe(castle), renews),
    apply: (run) => rebuild(run, openStore(run)),
  });
  return raised === undefined
    ? formatNodeChange(castle, "rebuild", reviewed)
    : formatUpResult(castleContext, raised);
});

/** An operation that changes which nodes a cluster has, or their addresses. */
interface NodeChange<Target> {
  readonly verb: "replace" | "scale" | "shift" | "reset" | "rebuild";
  /** Finds out what to change, without changing it. */
  readonly resolve: (run: CastleRun, source: SpecSource) => Promise<Target>;
  readonly plan: (run: CastleRun, target: Target) => Promise<NodeChangePlan>;
  readonly operation: (run: CastleRun, target: Target) => Promise<UpResult>;
}

async function changeNodes<Target extends CastleNode | SpecEdit>(
  context: Context,
  flags: NodeChangeFlags & { readonly prune?: boolean },
  { verb, operation, ...change }: NodeChange<Target>,
): Promise<ResultOf<"CastleMove">> {
  const castleContext = await loadCastle(context, flags.file);
  const { castle, path, text: spec } = castleContext;
  let start = 0;
  const { raised, ...reviewed } = await runUp(castleContext, flags, {
    verb,
    reports: isReported,
    plan: async (run) => {
      if (flags.prune !== true) await assertMachinesListed(run);
      const target = await change.resolve(run, { path, text: spec, file: flags.file });
      if ("castle" in target) await assertConfigsValid({ ...castleContext, castle: target.castle });
      const plan = await change.plan(run, target);
      await checkRecreation(castleContext, plan);
      return { ...plan, target };
    },
    apply: (run, { target }) => {
      start = performance.now();
      return operation(run, target);
    },
  });
  if (raised === undefined) return formatNodeChange(castle, verb, reviewed);
  const { result, warnings, absent } = raised;
  const { kind, data, text } = formatNodeChange(castle, verb, reviewed, {
    ready: result.ready,
    all: Math.round(performance.now() - start),
  });
  const summary =
    absent.length === 0 ? text : text.replace("all nodes", `all nodes but ${absent.join(", ")}`);
  return { kind, data: { ...data, warnings }, text: [summary, ...formatWarnings(warnings)].join("\n") };
}

/** Validates the configurations of the machines that are deleted and created again. */
async function checkRecreation(context: CastleContext, { effects }: NodeChangePlan) {
  const { castle } = context;
  const nodes = selectAffected(
    selectAffected(castle.nodes, effects, "delete-machine"),
    effects,
    "create-machine",
  );
  const renewed = listWithEntries({ nodes }).map(({ name }) => name);
  if (renewed.length > 0) await assertConfigsValid({ ...context, castle: withNewMachines(castle, renewed) });
}

function formatNodeChange(
  castle: Castle,
  verb: NodeChange<unknown>["verb"],
  { plan, review: { effects, notes, refusals } }: Reviewed<NodeChangePlan>,
  milliseconds?: { readonly ready: number; readonly all: number },
): ResultOf<"CastleMove"> {
  const { edit, machines, votes, occupied, records } = plan;
  const allowed = refusals.length === 0;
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
      lost: effects.flatMap((effect) => (effect.kind === "lose-volume" ? nameVolume(effect) : [])),
      extraDisks: listDeletedDisks(effects),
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
            : `castle ${verb} would ${allowed ? "make" : "refuse"} these changes to cluster ${castle.name}:`,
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
  const { edit, machines, votes } = plan;
  return [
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
    ...dnsRecordLines(plan),
    ...(edit.length === 0 ? [] : ["  castle.yaml:", ...edit.map((line) => `    ${line}`)]),
  ];
}
