import type { CastleContext } from "../../cluster/context/context.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { describeCoverage } from "../../features/rehearsal/rehearse.ts";
import { withVersions } from "../../spec/versions.ts";
import { formatElapsed } from "../../support/format.ts";
import { collectWarnings, type Warning } from "../../support/journal/warnings.ts";
import { createResult } from "../create-result.ts";
import { createCommand, formatWarnings, type ResultOf } from "../output.ts";
import {
  formatBackup,
  formatPlan,
  formatPreview,
  formatRehearsal,
  formatVersions,
} from "./upgrade-output.ts";
import {
  runUpgrade,
  runUpgradePause,
  runUpgradeUndo,
  type UpgradeOutcome,
  type UpgradeRequest,
} from "../../features/upgrade/run-upgrade.ts";
import { known } from "../../spec/known.ts";
import type { Castle } from "../../spec/castle.ts";
import { runUpgradeRehearsal } from "../../features/rehearsal/run-upgrade-rehearsal.ts";
import type { UpgradeFlags } from "./upgrade.ts";
import type { Rehearsal } from "../../features/upgrade/documents.ts";

export const upgradeCastle = createCommand(async (context, flags: UpgradeFlags) => {
  const { file, dryRun, until } = flags;
  const { report, warnings } = collectWarnings(context.report);
  const castleContext = await loadCastle({ ...context, report }, file);
  const { castle, path, text } = castleContext;
  const wanted = selectVersions(castle, flags);
  const volumes = selectVolumes(flags);
  if (flags.pause) {
    await runUpgradePause(castleContext);
    return createResult({
      kind: "CastleUpgradePaused",
      data: { castle: castle.name },
      text: `The upgrade of cluster ${castle.name} will pause before the next node.\nNext: castle upgrade to resume`,
    });
  }
  // An upgrade asks no question of its own.
  const request = { ...flags, yes: flags.yes || undefined, wanted, source: { path, text, file } };
  if (flags.undo) return undoLastStep(castleContext, request, warnings);
  const preview = (outcome: UpgradeOutcome) =>
    formatPreview(withVersions(castle, wanted), outcome, { dryRun, warnings });
  if (dryRun || !flags.rehearse) {
    const outcome = await runUpgrade(castleContext, request);
    return dryRun ? preview(outcome) : formatUpgrade(castle, outcome, { until, warnings });
  }
  const {
    preview: planned,
    rehearsal,
    upgrade,
  } = await runUpgradeRehearsal(castleContext, { ...request, volumes });
  if (rehearsal === undefined) return preview(planned);
  if (upgrade !== undefined) return formatUpgrade(castle, upgrade, { until, warnings, rehearsal });
  const { plan, review, backup } = planned;
  return formatRehearsal(castle.name, {
    ...known(review.preflight),
    backup,
    warnings,
    plan: known(plan),
    rehearsal,
  });
});

function formatUpgrade(
  castle: Castle,
  { review, backup, milliseconds, ...outcome }: UpgradeOutcome,
  {
    until,
    warnings,
    rehearsal,
  }: {
    readonly until: string | undefined;
    readonly warnings: readonly Warning[];
    readonly rehearsal?: Rehearsal;
  },
): ResultOf<"CastleUpgrade"> {
  const plan = known(outcome.plan);
  const { data } = formatPlan(castle.name, plan, { obstacles: [], backup });
  return createResult({
    kind: "CastleUpgrade",
    data: { ...data, done: true, rehearsal, warnings },
    text: [
      ...(rehearsal === undefined ? [] : [`${describeCoverage(rehearsal)} in the rehearsal.`]),
      plan.steps.length === 0 && review.preflight !== undefined
        ? `Cluster ${castle.name} runs ${formatVersions(plan)}: there was nothing to upgrade`
        : `Cluster ${castle.name} was upgraded in ${formatElapsed(milliseconds)}${until === undefined ? ` to ${formatVersions(plan)}` : `, up to step ${until}`}.`,
      ...formatBackup(backup, false),
      "Next: castle health",
      ...formatWarnings(warnings),
    ].join("\n"),
  });
}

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

const EARLIER_EXTENSIONS = ", with its previous extensions";

async function undoLastStep(
  context: CastleContext,
  request: UpgradeRequest,
  warnings: readonly Warning[],
): Promise<ResultOf<"CastleUpgradeUndone">> {
  const { castle } = context;
  const { plan, result, done } = await runUpgradeUndo(context, request);
  const nodes = result ?? plan.nodes;
  if (!done) {
    return createResult({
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
    });
  }
  return createResult({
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
  });
}
