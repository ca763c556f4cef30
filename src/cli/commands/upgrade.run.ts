import { changeCastle, inspectCastle } from "../../operations/change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { requireInfrastructure } from "../../context/infrastructure.ts";
import { assertLabVersions } from "../../context/lab.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { assertConfigsValid } from "../../context/validate-configs.ts";
import { CastleError } from "../../errors/castle-error.ts";
import type { Finding } from "../../doctor/finding.ts";
import { homeOf } from "../../lifecycle/home.ts";
import { withClusterAccess } from "../../lifecycle/infrastructure/cluster-access.ts";
import type { Rehearsal } from "../../operations/rehearsal/rehearse.ts";
import { findFailingChecks, settle } from "../../operations/upgrade/health.ts";
import { requestPause } from "../../operations/upgrade/pause.ts";
import { planUpgrade, type UpgradePlan } from "../../operations/upgrade/plan.ts";
import { findObstacles } from "../../operations/upgrade/preflight.ts";
import { renderInstallers } from "../../operations/upgrade/rendered-images.ts";
import { makesRoom, planSpare } from "../../operations/upgrade/spare-worker.ts";
import { planUndo, undoUpgrade } from "../../operations/upgrade/undo-upgrade.ts";
import { upgradeCastle as upgrade, type UpgradeOptions } from "../../operations/upgrade/upgrade.ts";
import { withVersions } from "../../operations/upgrade/versions-edit.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { formatElapsed } from "../../support/format.ts";
import type { Context } from "../context.ts";
import type { BudgetFlags, FileFlags, OutputFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings, type ResultOf, type Warning } from "../output.ts";
import { createBackupTools } from "../../operations/upgrade/backup.ts";
import {
  describeRehearsal,
  formatPlan,
  formatRehearsal,
  formatVersions,
  type Preparation,
} from "./upgrade-output.ts";
import { rehearseOnTwin } from "../../operations/rehearsal/run-twin.ts";
import { createUpgradeTools } from "../../operations/upgrade/tools.ts";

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
  readonly yes: boolean;
  readonly noProve: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

export const upgradeCastle = createCommand(async (context, flags: UpgradeFlags) => {
  const { file, dryRun, talos, kubernetes, until, surge, timeout, ignoreBudgets: ignoredBudgets } = flags;
  const { report, warnings } = collectWarnings(context.report);
  const castleContext = await loadCastle({ ...context, report }, file);
  const { castle, path, text } = castleContext;
  const wanted = {
    ...(flags.pinned && { talos: castle.talos.version, kubernetes: castle.kubernetes.version }),
    ...(talos === undefined ? {} : { talos }),
    ...(kubernetes === undefined ? {} : { kubernetes }),
  };
  if (flags.pause) return pauseUpgrade(castleContext);
  await requireInfrastructure(castleContext);
  if (flags.undo) return undoLastStep({ ...castleContext, warnings }, flags);
  await assertConfigsValid(castleContext);
  const backupTools = createBackupTools(castleContext, flags);
  const explainUnverified = ({ running }: UpgradePlan) =>
    backupTools.explainUnverified({ castle: withVersions(castle, running) });
  const source = { path, text, file };
  const inspect = () => inspectUpgrade(castleContext, { ...flags, wanted, source });
  const state = async (found: Inspection): Promise<Preparation> => ({
    ...found,
    unverified: await explainUnverified(found.plan),
  });
  if (dryRun) {
    const found = await inspect();
    return formatPlan(castle.name, found.plan, await state(found));
  }
  let rehearsal: Rehearsal | undefined;
  if (flags.rehearse) {
    const found = await inspect();
    const { plan, obstacles } = found;
    if (plan.steps.length === 0 || obstacles.length > 0) {
      const { text: lines, ...result } = formatPlan(castle.name, plan, await state(found));
      return {
        ...result,
        text: plan.steps.length === 0 ? lines : `${lines}\nNo twin was created. Fix these problems first.`,
      };
    }
    rehearsal = await rehearseOnTwin(castleContext, {
      plan,
      until,
      timeout,
      spare: found.spare,
      ignoredBudgets,
    });
    if (!flags.yes || rehearsal.findings.length > 0) {
      return formatRehearsal(castle.name, { ...(await state(found)), plan, rehearsal, warnings });
    }
  }
  const start = performance.now();
  const plan = await changeCastle(castleContext, { verb: "upgrade", timeout }, (run) =>
    upgrade(
      { ...run, ignoredBudgets },
      {
        wanted,
        until,
        surge,
        surgePool: flags.surgePool,
        source,
        tools: createUpgradeTools(castleContext, backupTools),
      },
    ),
  );
  const { data } = formatPlan(castle.name, plan, {
    obstacles: [],
    unverified: await explainUnverified(plan),
  });
  return {
    kind: "CastleUpgrade",
    data: { ...data, done: true, ...describeRehearsal(rehearsal), warnings },
    text: [
      plan.steps.length === 0
        ? `Cluster ${castle.name} runs ${formatVersions(plan)}: there was nothing to upgrade`
        : `Cluster ${castle.name} was upgraded in ${formatElapsed(Math.round(performance.now() - start))}${until === undefined ? ` to ${formatVersions(plan)}` : `, up to step ${until}`}.`,
      "Next: castle health",
      ...formatWarnings(warnings),
    ].join("\n"),
  };
});

interface Inspection {
  readonly plan: UpgradePlan;
  /** The temporary worker for the upgrade, if any. */
  readonly spare: CastleNode | undefined;
  readonly obstacles: readonly Finding[];
}

/** Plans the upgrade and finds its blockers. Changes nothing. */
async function inspectUpgrade(
  context: Context & CastleContext,
  {
    wanted,
    surge,
    surgePool,
    source,
    dryRun,
    ignoreBudgets: ignoredBudgets,
  }: Pick<UpgradeOptions, "wanted" | "source"> & UpgradeFlags,
): Promise<Inspection> {
  return inspectCastle(context, {}, async (run) => {
    if (run === undefined) throw new Error("the lab was running a moment ago");
    return withClusterAccess(run, async (access) => {
      const plan = await planUpgrade(run, access, wanted, (version) => renderInstallers(run, version));
      if (getLab(run.castle) !== undefined) assertLabVersions(withVersions(run.castle, plan.targets));
      const steps = plan.steps.map(({ step }) => step);
      const readFailing = async () =>
        steps.length === 0 ? [] : findFailingChecks(run, access.clients, context.env);
      // A rehearsal waits for a cluster that is still recovering, as the upgrade itself does.
      const failing = await (dryRun ? readFailing() : settle(run, readFailing));
      const isDraining = steps.some(({ product }) => product === "talos");
      const spare =
        (surge || surgePool !== undefined) && isDraining
          ? (await planSpare(run, source, surgePool)).node
          : undefined;
      return {
        plan,
        spare,
        obstacles: await findObstacles({ ...run, ignoredBudgets }, access, {
          steps,
          surge: makesRoom(run, { surge, surgePool }),
          failing,
        }),
      };
    });
  });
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
  { file, dryRun, timeout, ...flags }: UpgradeFlags,
): Promise<ResultOf<"CastleUpgradeUndone">> {
  const { castle, path, text, warnings } = context;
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
  if (dryRun) {
    const nodes = await inspectCastle(context, {}, async (run) => {
      if (run === undefined) throw new Error("the lab was running a moment ago");
      return withClusterAccess(run, (access) => planUndo(run, access));
    });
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
  const nodes = await changeCastle(context, { verb: "upgrade", timeout }, (run) =>
    undoUpgrade(
      { ...run, ignoredBudgets: flags.ignoreBudgets },
      {
        source: { path, text, file },
        tools: createUpgradeTools(context, undefined),
      },
    ),
  );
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
