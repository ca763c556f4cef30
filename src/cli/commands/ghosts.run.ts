import type { ExitCode } from "../../support/errors/exit-code.ts";
import { formatCure } from "../../features/ghosts/classify/cure-text.ts";
import type { AssessedGhost } from "../../features/ghosts/classify/ghost.ts";
import { findNonVoters } from "../../features/ghosts/classify/non-voters.ts";
import type { Quorum } from "../../features/ghosts/classify/quorum.ts";
import type { GhostCure } from "../../features/ghosts/cure.ts";
import type { GhostScan } from "../../features/ghosts/scan.ts";
import { formatQuorum } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { Castle } from "../../spec/castle.ts";
import { describeMaintenance, groupByHost } from "../../spec/maintenance.ts";
import { formatElapsed } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import type { ResultOf } from "../output.ts";
import { type GhostsOutcome, runGhosts } from "../../features/ghosts/run-ghosts.ts";
import type { GhostsFlags } from "./ghosts.ts";

export const findGhosts = createClusterCommand(async (context, flags: GhostsFlags) => {
  const { scan, maintenance, cure } = await runGhosts(context, flags);
  if (cure !== undefined) return toCureResult(context.castle, scan, cure);
  const result = toGhostsResult(context.castle, scan);
  const note =
    maintenance.size === 0 ? "" : `\n${describeMaintenance(groupByHost(maintenance))}, so no ghost is cured`;
  return { ...result, text: result.text + note };
});

function toGhostsResult(castle: Castle, scan: GhostScan): ResultOf<"Ghosts"> {
  const { report, ghosts, quorum, waysOut, milliseconds } = scan;
  const { state, status } = quorum;
  return createResult({
    kind: "Ghosts",
    data: {
      castle: castle.name,
      milliseconds,
      quorum: { state, ...(status === undefined ? {} : { standing: status }) },
      ghosts: ghosts.map(toGhostData),
      silent: report.nodes.flatMap(({ name, answer }) => (answer === "silent" ? [name] : [])),
      voteless: explainVoteless(scan),
      alarms: listAlarms(report),
      waysOut,
    },
    text: formatGhosts(scan),
    exit: exitCodeFor(scan),
  });
}

function listAlarms({ nodes }: GhostScan["report"]) {
  return nodes.flatMap(({ name, etcd }) => (etcd?.alarms ?? []).map((alarm) => ({ node: name, alarm })));
}

/** Exit code 4 if etcd did not respond, because finding no ghosts is then inconclusive. */
function exitCodeFor({ ghosts, quorum }: GhostScan): ExitCode {
  if (ghosts.some(({ state }) => state.kind === "ghost") || quorum.state === "lost") return 3;
  return quorum.state === "holds" ? 0 : 4;
}

function toCureResult(
  castle: Castle,
  scan: GhostScan,
  cure: NonNullable<GhostsOutcome["cure"]>,
): ResultOf<"GhostsCured"> {
  const { cured, left, waiting } = cure;
  const milliseconds = { verdict: scan.milliseconds, cure: cure.milliseconds };
  return createResult({
    kind: "GhostsCured",
    data: {
      castle: castle.name,
      milliseconds,
      cured: cured.map(({ ghost, milliseconds: took }) => ({
        class: ghost.class,
        subject: ghost.subject,
        milliseconds: took,
      })),
      left: left.map(toGhostData),
      waiting,
    },
    text: formatCureSummary(castle.name, { cured, left, waiting }, milliseconds.cure),
    exit: left.length + waiting.length === 0 ? 0 : 3,
  });
}

type GhostData = ResultOf<"Ghosts">["data"]["ghosts"][number];

function toGhostData({ state, cures, quorum, ...ghost }: AssessedGhost): GhostData {
  return {
    ...ghost,
    state: state.kind,
    ...(state.kind === "joining" ? { seconds: state.seconds, ghostAt: state.ghostAt } : {}),
    cures: cures.map((cure) => ({ kind: cure.kind, text: formatCure(cure) })),
    quorum: quorum.map(({ step, ...judged }) => ({ step: step.kind, member: step.member, ...judged })),
  };
}

/** Each ghost with its evidence, its cure and the effect on the quorum. */
export function formatGhosts({ report, ghosts, quorum, waysOut, milliseconds }: GhostScan): string {
  const count = ghosts.filter(({ state }) => state.kind === "ghost").length;
  const unreachable = report.nodes.filter(({ answer }) => answer === "silent");
  const isKnown = report.nodes.some(({ answer }) => answer === "trusted" || answer === "maintenance");
  const foreign = report.nodes.filter(({ answer }) => answer === "foreign");
  return [
    ...ghosts.map(formatGhost),
    ...formatQuorumLoss(waysOut),
    `${formatVerdict(count, quorum.state)} (${formatElapsed(milliseconds)})`,
    `  etcd: ${formatEtcd(quorum)}`,
    ...explainVoteless({ report, ghosts }).map((sentence) => `  ${sentence}`),
    ...listAlarms(report).map(({ node, alarm }) => `  etcd alarm ${alarm} on ${node}: castle health`),
    ...(unreachable.length === 0
      ? []
      : [`  not responding: ${unreachable.map(({ name }) => name).join(", ")}`]),
    ...(isKnown || foreign.length === 0
      ? []
      : [
          `  ${foreign.map(({ name }) => name).join(", ")}: configured with another cluster's secrets; see castle status`,
        ]),
    ...(ghosts.some(({ state, curable }) => state.kind === "ghost" && curable)
      ? ["Next: castle ghosts --cure"]
      : []),
  ].join("\n");
}

/** Control planes that respond but do not vote, if no ghost explains it. */
function explainVoteless({ report, ghosts }: Pick<GhostScan, "report" | "ghosts">): readonly string[] {
  return ghosts.length > 0 ? [] : findNonVoters(report, new Set());
}

function formatVerdict(count: number, state: Quorum["state"]): string {
  if (count > 0) return `${count} ${count === 1 ? "ghost" : "ghosts"}`;
  return state === "holds" ? "No ghosts" : "No ghosts found, but the check is incomplete";
}

function formatGhost(ghost: AssessedGhost): string {
  const { class: name, subject, title, state, evidence, cures, quorum } = ghost;
  const width = Math.max(...evidence.map(({ source }) => source.length));
  const head =
    state.kind === "ghost"
      ? `✗ ${name} ${subject}: ${title}`
      : `… ${subject} is joining, ${Math.round(state.seconds)} s (counts as a ghost after ${state.ghostAt} s, ${name}: ${title})`;
  return [
    head,
    ...evidence.map(({ source, fact }) => `    ${source.padEnd(width)}  ${fact}`),
    ...quorum.map(({ step: { kind, member }, verdict, before, after, reason }) =>
      verdict === "safe"
        ? `  ${kind} ${member}: ${formatQuorum(before)} → ${formatQuorum(after)}`
        : `  ${kind} ${member}: ${verdict}, ${reason} (now ${formatQuorum(before)})`,
    ),
    ...cures.map((cure) => `  → ${formatCure(cure)}`),
  ].join("\n");
}

function formatQuorumLoss(ways: GhostScan["waysOut"]): readonly string[] {
  if (ways.length === 0) return [];
  return [
    "✗ etcd has lost its quorum: its members are unknown, and none can be removed or added",
    ...ways.map(({ command, loses }) => `  → ${command}  loses ${loses}`),
  ];
}

function formatEtcd({ state, status }: Quorum): string {
  if (status === undefined) return "no response";
  const leader = { holds: "", leaderless: ", no leader at the moment", lost: ", lost", unknown: "" }[state];
  return `${formatQuorum(status)}${leader}`;
}

function formatCureSummary(
  castle: string,
  { cured, left, waiting }: GhostCure,
  milliseconds: number,
): string {
  const done = cured.map(
    ({ ghost, milliseconds: took }) =>
      `✓ ${ghost.class} ${ghost.subject}: repaired in ${formatElapsed(took)}`,
  );
  const rest = left.length + waiting.length;
  const verdict = rest === 0 ? "has no ghosts" : "still has problems";
  return [
    ...done,
    ...left.map(formatGhost),
    ...waiting.map((sentence) => `… ${sentence}`),
    `Cluster ${castle} ${verdict}${cured.length === 0 ? "" : ` (${formatElapsed(milliseconds)})`}`,
  ].join("\n");
}
