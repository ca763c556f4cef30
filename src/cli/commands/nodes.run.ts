import type { Reviewed } from "../../cluster/change/change.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { listDeletedDisks, nameVolume } from "../../cluster/infrastructure/effects.ts";
import type { NodeChangePlan } from "../../cluster/plan/node-change-plan.ts";
import { formatQuorum } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { Castle } from "../../spec/castle.ts";
import { formatElapsed } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { createCommand, formatWarnings, type ResultOf } from "../output.ts";
import { readScaleRequest } from "./scale-request.ts";
import { formatUpResult } from "./up.run.ts";
import type { NodeChangeOutcome } from "../../features/nodes/change-nodes.ts";
import { runReplace } from "../../features/nodes/run-replace.ts";
import { runScale } from "../../features/nodes/run-scale.ts";
import { runShift } from "../../features/nodes/run-shift.ts";
import { runReset } from "../../features/reset/run-reset.ts";
import { runRebuild } from "../../features/reset/run-rebuild.ts";
import type { RebuildFlags, ReplaceFlags, ResetFlags, ScaleFlags, ShiftFlags } from "./nodes.ts";

export const replaceOneNode = createClusterCommand(async (context, flags: ReplaceFlags, name: string) => {
  return formatOutcome(context.castle, "replace", await runReplace(context, flags, name));
});

export const scale = createCommand(async (context, flags: ScaleFlags, count?: number) => {
  const wanted = readScaleRequest(flags, count);
  const castleContext = await loadCastle(context, flags.file);
  return formatOutcome(castleContext.castle, "scale", await runScale(castleContext, flags, wanted));
});

export const shift = createClusterCommand(async (context, flags: ShiftFlags) => {
  const { to, addressRange: pool } = flags;
  return formatOutcome(context.castle, "shift", await runShift(context, flags, { to, pool }));
});

export const resetNodes = createClusterCommand(async (context, flags: ResetFlags) => {
  const { castle } = context;
  const { result: outcomes, ...reviewed } = await runReset(context, flags);
  if (outcomes === undefined) return formatNodeChange(castle, "reset", reviewed);
  const nodes = Object.entries(outcomes).map(([name, outcome]) => ({ name, outcome }));
  return createResult({
    kind: "CastleReset",
    data: { castle: castle.name, nodes },
    text: `Cluster ${castle.name} is empty: ${nodes.map(({ name, outcome }) => `${name} ${outcome}`).join(", ")}.\nNext: castle up`,
  });
});

export const rebuildCastle = createClusterCommand(async (context, flags: RebuildFlags) => {
  const { castle } = context;
  const { created, ...reviewed } = await runRebuild(context, flags);
  return created === undefined
    ? formatNodeChange(castle, "rebuild", reviewed)
    : formatUpResult(castle, created);
});

type Verb = ResultOf<"CastleMove">["data"]["verb"];

function formatOutcome(
  castle: Castle,
  verb: Verb,
  { created, ...reviewed }: NodeChangeOutcome,
): ResultOf<"CastleMove"> {
  if (created === undefined) return formatNodeChange(castle, verb, reviewed);
  const { result, warnings, absent } = created;
  const { kind, data, text } = formatNodeChange(castle, verb, reviewed, {
    ready: result.ready,
    all: created.milliseconds,
  });
  const summary =
    absent.length === 0 ? text : text.replace("all nodes", `all nodes but ${absent.join(", ")}`);
  return createResult({
    kind,
    data: { ...data, warnings },
    text: [summary, ...formatWarnings(warnings)].join("\n"),
  });
}

function formatNodeChange(
  castle: Castle,
  verb: Verb,
  { plan, review: { effects, notes, refusals } }: Reviewed<NodeChangePlan>,
  milliseconds?: { readonly ready: number; readonly all: number },
): ResultOf<"CastleMove"> {
  const { edit, machines, votes, occupied, records } = plan;
  const allowed = refusals.length === 0;
  const done = milliseconds !== undefined;
  const nothing = edit.length === 0 && machines.every(({ change }) => change === "empty already");
  return createResult({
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
  });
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
