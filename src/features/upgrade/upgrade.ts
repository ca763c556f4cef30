import type { ChangeRun } from "../../cluster/change/change.ts";
import { runStep, warnOnFailure } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { Versions } from "../../spec/versions.ts";
import {
  type ClusterAccess,
  requireApi,
  withClusterAccess,
} from "../../cluster/infrastructure/cluster-access.ts";
import type { SpecSource } from "../../cluster/node/spec-edit.ts";
import { listNodesWithoutDevice } from "./guest-agent.ts";
import { assertStillHealthy } from "./health.ts";
import { addSystems, createInstaller, listVersions } from "./lab-installer.ts";
import type { UpgradeStep } from "./path.ts";
import { forgetPause } from "./pause.ts";
import { findOldest, listUnfinishedSteps, selectSteps, type UpgradePlan } from "./plan.ts";
import { powerCycle } from "./restart-node.ts";
import { resumeNodes } from "./resume-nodes.ts";
import { readRunningNodes } from "./running-versions.ts";
import { addSpare, removeSpare, settleSpare, warnOfSpare } from "./spare-worker.ts";
import { syncManifests } from "./sync-manifests.ts";
import { pullImages, type UpgradeContext, upgradeKubernetes } from "./upgrade-kubernetes.ts";
import { pullInstallers, type TalosContext, upgradeTalos } from "./upgrade-talos.ts";
import { runWithVersions, writeVersions } from "./versions-edit.ts";
import { cancelAbandonedDowngrade } from "./etcd-downgrade.ts";
import { assertAccepted, checkUpgrade, planWithTools, reviewUpgrade, type UpgradeReview } from "./review.ts";
import type { BackupTools, UpgradeOptions, UpgradeTools } from "./options.ts";

/**
 * Upgrades the cluster step by step. The remaining work is derived from the running versions, so running the command
 * again resumes after an interruption. castle.yaml is updated after each successful step.
 * @param reviewed by default, a new review
 * @throws CastleError lifecycle/upgrade-order, lifecycle/upgrade-blocked before anything is touched;
 *   lifecycle/upgrade-failed, lifecycle/timed-out
 */
export async function upgradeCastle(
  run: ChangeRun,
  options: UpgradeOptions,
  reviewed?: UpgradeReview,
): Promise<UpgradePlan> {
  const { until, surgePool, tools } = options;
  const { scale } = tools;
  let { upgrade: planned, preflight } = assertAccepted(reviewed ?? (await reviewUpgrade(run, options)));
  await forgetPause(run.home);
  return withClusterAccess(run, async (access) => {
    const api = requireApi(run.castle.name, access.api);
    const readRunning = async (now: ChangeRun) => findOldest(await readRunningNodes(now, access));
    const { clients } = access;
    let start = { run, source: options.source };
    if (planned === undefined || preflight === undefined) {
      await resumeNodes(run, { ...access, api });
      start = await settleSpare({ ...start, scale }, clients, readRunning);
      const rest = assertAccepted(
        await checkUpgrade(start.run, access, { ...options, source: start.source }),
      );
      await run.extendPlan?.(rest.effects);
      ({ upgrade: planned, preflight } = rest);
    }
    const plan = planned;
    let steps = selectSteps(plan, until);
    const { running } = plan;
    if (steps.length > 0) await prepare({ ...start, access, api, tools }, plan, steps);
    if ((options.surge === true || surgePool !== undefined) && steps.length > 0) {
      start = await addSpare({ ...start, running, scale }, steps, surgePool);
      steps = selectSteps(await planWithTools(start.run, access, options), until);
    }
    const work = { access, api, tools, before: new Set(preflight.failing.map(({ id }) => id)) };
    let current: Progress = { ...start, running };
    try {
      for (const step of listUnfinishedSteps(start.run, plan)) {
        await takeStep(work, current, step);
        current = await recordVersions(current, plan, step);
      }
      for (const step of steps) current = await completeStep(work, current, plan, step);
    } catch (error) {
      await warnOfSpare(start.run);
      throw error;
    }
    await cancelAbandonedDowngrade(run, clients);
    const end = await removeSpare({ ...current, scale });
    await tools.updateImage(runWithVersions(end.run, current.running));
    return plan;
  });
}

/** What all steps of an upgrade have in common. */
interface UpgradeWork {
  readonly access: ClusterAccess;
  readonly api: KubernetesApi;
  readonly tools: UpgradeTools;
  /** Ids of the checks that failed before the first step. */
  readonly before: ReadonlySet<string>;
}

function createContext(
  { access: { clients }, api, tools }: Omit<UpgradeWork, "before">,
  run: ChangeRun,
): FullContext {
  return {
    run,
    clients,
    api,
    renderImages: (kubernetes) => tools.renderImages(run, kubernetes),
    renderInstallers: (talos) => tools.renderInstallers(run, talos),
  };
}

async function completeStep(
  work: UpgradeWork,
  current: Progress,
  plan: UpgradePlan,
  step: UpgradeStep,
): Promise<Progress> {
  const { run } = current;
  await takeStep(work, current, step);
  const healthy = { id: `${step.id}-healthy`, title: "Cluster is healthy" };
  await runStep(run.report, healthy, () => assertHealthy(work, run));
  return recordVersions(current, plan, step);
}

function assertHealthy({ access, tools, before }: UpgradeWork, run: ChangeRun) {
  return assertStillHealthy(run, () => tools.findFailingChecks(run, access.clients), before);
}

type FullContext = UpgradeContext & Pick<TalosContext, "renderInstallers">;

async function prepare(
  { run, ...work }: Omit<UpgradeWork, "before"> & { readonly run: ChangeRun },
  plan: UpgradePlan,
  steps: readonly UpgradeStep[],
): Promise<void> {
  const { tools } = work;
  const context = createContext(work, run);
  const { clients } = context;
  // castle.yaml may already specify other versions.
  const present = runWithVersions(run, plan.running);
  const { report } = run;
  const { lab } = run.infrastructure;
  const versions = listVersions(plan).slice(0, steps.length);
  if (lab !== undefined) await addSystems(lab, tools.buildSystem, versions);
  for (const pair of versions) await runWithVersions(run, pair).infrastructure.provideImages?.();
  if (tools.backups !== undefined) await backUp(present, tools.backups);
  await runStep(report, { id: "images", title: "Images pre-pulled" }, async () => {
    // The factory may be unreachable from this machine and still have the schematics.
    if (steps.some(({ product }) => product === "talos"))
      await warnOnFailure(report, tools.registerExtensions(run));
    await pullInstallers(context, steps);
    return pullImages(context, steps);
  });
  for (const node of await listNodesWithoutDevice(run, clients))
    await tools.syncGuestAgent(present, clients, node);
}

async function backUp(run: ChangeRun, { take, explainUnverified, verify }: BackupTools): Promise<void> {
  const { report } = run;
  await runStep(report, { id: "backup", title: "Backup" }, () => take(run));
  const verification = { id: "proof", title: "Backup verified" };
  const reason = await explainUnverified();
  if (reason === undefined) await runStep(report, verification, () => verify(run));
  else report({ type: "skipped", ...verification, reason });
}

async function takeStep(work: UpgradeWork, { run, running }: Progress, step: UpgradeStep): Promise<void> {
  const context = createContext(work, run);
  if (step.product === "kubernetes") await upgradeKubernetes(context, step);
  else {
    const machines: Omit<TalosContext, keyof FullContext> = {
      installer: createInstaller(run, context.clients),
      assertHealthy: () => assertHealthy(work, run),
      syncGuestAgent: (node, force) => work.tools.syncGuestAgent(run, context.clients, node, force),
      powerCycle: (node) => powerCycle(work.access.power, node),
      replaceNode: (node, talos) => work.tools.replaceNode(runWithVersions(run, { ...running, talos }), node),
    };
    await upgradeTalos({ ...context, ...machines }, step);
  }
  const title = "Talos bootstrap manifests";
  await runStep(run.report, { id: `${step.id}-manifests`, title }, () => syncManifests(context));
}

interface Progress {
  readonly run: ChangeRun;
  readonly source: SpecSource;
  readonly running: Versions;
}

/** If castle.yaml already specifies the target, the user edited it, and it is not changed. */
async function recordVersions(
  { run, source, running: before }: Progress,
  { targets }: UpgradePlan,
  { id, product, to }: UpgradeStep,
): Promise<Progress> {
  const running = { ...before, [product]: to };
  if (run.castle[product].version === targets[product]) return { run, source, running };
  return runStep(run.report, { id: `${id}-spec`, title: "castle.yaml" }, async () => {
    const edited = await writeVersions(source, { [product]: to }, run.castle);
    const detail = `${product}.version: ${to}`;
    return { run: runWithVersions(run, { [product]: to }), source: edited, running, detail };
  });
}
