import type { CastleContext } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/context/infrastructure.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { homeOf } from "../../cluster/infrastructure/home.ts";
import { describeCoverage, type Rehearsal } from "../../features/rehearsal/rehearse.ts";
import { requestPause } from "../../features/upgrade/pause.ts";
import { withVersions } from "../../spec/versions.ts";
import { formatElapsed } from "../../support/format.ts";
import type { Context } from "../context.ts";
import type { BudgetFlags, FileFlags, OutputFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings, type ResultOf, type Warning } from "../output.ts";
import {
  describeRehearsal,
  formatBackup,
  formatPlan,
  formatRehearsal,
  formatPreview,
  formatVersions,
} from "./upgrade-output.ts";
import { rehearseOnTwin } from "../../features/rehearsal/run-twin.ts";
import { runUndo, runUpgrade, type UpgradeRequest } from "../../features/upgrade/run-upgrade.ts";
import { known } from "../../spec/known.ts";
import type { Castle } from "../../spec/castle.ts";

interface UpgradeFlags extends BudgetFlags, FileFlags, OutputFlags {
  readonly dryRun: boolean;
  readonly talos?: string;
  readonly kubernetes?: string;
  readonly pinned: boolean;
  readonly until?: string;
  readonly surge: boolean;
  readonly surgePool?: string;
  readonly pause: boolean;
  readonly undo: boolean;
  readonly rehearse: boolean;
  readonly volumes?: readonly string[];
  readonly yes: boolean;
  readonly noVerify: boolean;
  readonly noProve: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

export const upgradeCastle = createCommand(async (context, given: UpgradeFlags) => {
  const flags = { ...given, noVerify: given.noVerify || given.noProve };
  const { file, dryRun, until, timeout, ignoreBudgets: ignoredBudgets } = flags;
  const { report, warnings } = collectWarnings(context.report);
  const castleContext = await loadCastle({ ...context, report }, file);
  const { castle, path, text } = castleContext;
  const wanted = selectVersions(castle, flags);
  const volumes = selectVolumes(flags);
  if (flags.pause) return pauseUpgrade(castleContext);
  await requireInfrastructure(castleContext);
  // An upgrade asks no question of its own.
  const request = { ...flags, yes: flags.yes || undefined, wanted, source: { path, text, file } };
  if (flags.undo) return undoLastStep({ ...castleContext, warnings }, request);
  let rehearsal: Rehearsal | undefined;
  if (dryRun || flags.rehearse) {
    const outcome = await runUpgrade(castleContext, { ...request, dryRun: true }, !dryRun);
    const {
      plan,
      review: { preflight },
      backup,
    } = outcome;
    const isReady = plan !== undefined && plan.steps.length > 0 && preflight?.obstacles.length === 0;
    if (dryRun || !isReady) return formatPreview(withVersions(castle, wanted), outcome, { dryRun, warnings });
    rehearsal = await rehearseOnTwin(castleContext, {
      plan,
      until,
      timeout,
      spare: preflight.spare,
      ignoredBudgets,
      volumes,
    });
    if (!flags.yes || rehearsal.findings.length > 0)
      return formatRehearsal(castle.name, { ...preflight, backup, warnings, plan, rehearsal });
  }
  const start = performance.now();
  const { review, backup, ...outcome } = await runUpgrade(castleContext, request);
  const plan = known(outcome.plan);
  const { data } = formatPlan(castle.name, plan, { obstacles: [], backup });
  return {
    kind: "CastleUpgrade",
    data: { ...data, done: true, ...describeRehearsal(rehearsal), warnings },
    text: [
      ...(rehearsal === undefined ? [] : [`${describeCoverage(rehearsal)} in the rehearsal.`]),
      plan.steps.length === 0 && review.preflight !== undefined
        ? `Cluster ${castle.name} runs ${formatVersions(plan)}: there was nothing to upgrade`
        : `Cluster ${castle.name} was upgraded in ${formatElapsed(Math.round(performance.now() - start))}${until === undefined ? ` to ${formatVersions(plan)}` : `, up to step ${until}`}.`,
      ...formatBackup(backup, false),
      "Next: castle health",
      ...formatWarnings(warnings),
    ].join("\n"),
  };
});

/** Undefined: all. @throws CastleError command/usage */
function selectVolumes({ rehearse, volumes = [] }: UpgradeFlags): readonly string[] | undefined {
  if (volumes.length === 0) return undefined;
  if (rehearse) return volumes.filter((entry) => entry !== "none");
  throw new CastleError("command/usage", {
    message: "--volumes selects the data for a rehearsal",
    hint: "add --rehearse, or remove --volumes",
  });
}

function selectVersions(
  castle: Castle,
  { pinned, talos, kubernetes }: UpgradeFlags,
): UpgradeRequest["wanted"] {
  return {
    ...(pinned && { talos: castle.talos.version, kubernetes: castle.kubernetes.version }),
    ...(talos === undefined ? {} : { talos }),
    ...(kubernetes === undefined ? {} : { kubernetes }),
  };
}

async function pauseUpgrade({ castle, folder }: CastleContext): Promise<ResultOf<"CastleUpgradePaused">> {
  await requestPause(homeOf(folder, castle.name));
  return {
    kind: "CastleUpgradePaused",
    data: { castle: castle.name },
    text: `The upgrade of cluster ${castle.name} will pause before the next node.\nNext: castle upgrade to resume`,
  };
}

const EARLIER_EXTENSIONS = ", with its previous extensions";

/** @throws CastleError command/usage, lifecycle/upgrade-order */
async function undoLastStep(
  context: Context & CastleContext & { readonly warnings: readonly Warning[] },
  flags: Omit<UpgradeFlags, "yes"> & UpgradeRequest,
): Promise<ResultOf<"CastleUpgradeUndone">> {
  const { castle, warnings } = context;
  if (
    flags.surge ||
    flags.pinned ||
    [flags.talos, flags.kubernetes, flags.until, flags.surgePool].some((flag) => flag !== undefined)
  ) {
    throw new CastleError("command/usage", {
      message:
        "--undo returns each node to its previous Talos version, so it cannot be used with a version, a step or --surge",
      hint: "castle upgrade --undo --dry-run shows the nodes and their versions",
    });
  }
  const { plan, result, done } = await runUndo(context, flags);
  const nodes = result ?? plan.nodes;
  if (!done) {
    return {
      kind: "CastleUpgradeUndone",
      data: { castle: castle.name, done: false, nodes, warnings: [] },
      text: [
        `castle upgrade --undo would restart these nodes of cluster ${castle.name}, one at a time:`,
        ...nodes.map(
          ({ name, from, to, extensions }) =>
            `  ${name}: Talos ${from} → ${to}${extensions ? EARLIER_EXTENSIONS : ""}`,
        ),
        "The Kubernetes version is unchanged.",
      ].join("\n"),
      exit: 3,
    };
  }
  return {
    kind: "CastleUpgradeUndone",
    data: { castle: castle.name, done: true, nodes, warnings },
    text: [
      ...nodes.map(
        ({ name, to, extensions }) =>
          `${name} runs Talos ${to} again${extensions ? EARLIER_EXTENSIONS : ""}.`,
      ),
      "The Kubernetes version is unchanged.",
      "Next: castle health",
      ...formatWarnings(warnings),
    ].join("\n"),
  };
}
