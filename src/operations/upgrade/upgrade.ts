import type { Finding } from "../../doctor/finding.ts";
import type { CheckResult } from "../../doctor/health.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import { runStep, warnOnFailure } from "../../journal/step.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { minorOf, type Versions } from "../../spec/versions.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import {
  type ClusterAccess,
  requireApi,
  withClusterAccess,
} from "../../lifecycle/infrastructure/cluster-access.ts";
import type { NodeClients } from "../../lifecycle/infrastructure/node-clients.ts";
import { assertNothingUnfinished } from "../../lifecycle/infrastructure/ledger/unfinished.ts";
import type { SpecSource } from "../../lifecycle/nodes/spec-edit.ts";
import { listNodesWithoutDevice } from "./guest-agent.ts";
import { assertStillHealthy, settle } from "./health.ts";
import { addSystems, type BuildSystem, createInstaller, listVersions } from "./lab-installer.ts";
import type { UpgradeStep } from "./path.ts";
import { forgetPause } from "./pause.ts";
import { findOldest, listUnfinishedSteps, planUpgrade, type UpgradePlan } from "./plan.ts";
import { findObstacles, type Preflight } from "./preflight.ts";
import type { NodeImages } from "./rendered-images.ts";
import { powerCycle } from "./restart-node.ts";
import { resumeNodes } from "./resume-nodes.ts";
import { readRunningNodes } from "./running-versions.ts";
import {
  addSpare,
  isRemoval,
  makesRoom,
  readSpare,
  removeSpare,
  settleSpare,
  type SpareContext,
  warnOfSpare,
} from "./spare-worker.ts";
import { syncManifests } from "./sync-manifests.ts";
import { pullImages, type UpgradeContext, upgradeKubernetes } from "./upgrade-kubernetes.ts";
import { pullInstallers, type TalosContext, upgradeTalos } from "./upgrade-talos.ts";
import { runWithVersions, writeVersions } from "./versions-edit.ts";
import { cancelAbandonedDowngrade } from "./etcd-downgrade.ts";
import { findNoexecVolumes } from "./breakages.ts";

export interface UpgradeOptions {
  readonly wanted: Partial<Versions>;
  /** The id of the last step to take; undefined: all. */
  readonly until?: string | undefined;
  /** Add a worker for as long as nodes are drained. */
  readonly surge?: boolean;
  /** The same, in this pool. */
  readonly surgePool?: string | undefined;
  readonly source: SpecSource;
  readonly tools: UpgradeTools;
}

export interface BackupTools {
  /** Takes a backup with the versions of `run.castle`. Called before anything is changed. */
  readonly take: (run: CastleRun) => Promise<{ detail: string }>;
  /** Why that backup is not verified; undefined: it is. */
  readonly explainUnverified: (run: Pick<CastleRun, "castle">) => Promise<string | undefined>;
  /** Restores that backup elsewhere and compares it. @throws CastleError lifecycle/upgrade-blocked if it differs */
  readonly verify: (run: CastleRun) => Promise<{ detail: string }>;
}

/** What an upgrade needs besides the cluster itself. */
export interface UpgradeTools {
  /** Undefined: the cluster is deleted afterward, and needs none. */
  readonly backups: BackupTools | undefined;
  readonly findFailingChecks: (run: CastleRun, clients: NodeClients) => Promise<readonly CheckResult[]>;
  readonly renderImages: (run: CastleRun, kubernetes: string) => Promise<NodeImages>;
  readonly renderInstallers: (run: CastleRun, talos: string) => Promise<ReadonlyMap<string, string>>;
  /** Registers the extensions from castle.yaml with the Image Factory, which builds only registered schematics. */
  readonly registerExtensions: (run: CastleRun) => Promise<void>;
  /** Gives the hypervisor the Talos image of the run's cluster, for new machines. */
  readonly updateImage: (run: CastleRun) => Promise<unknown>;
  /** Recreates a node's machine like `castle replace`, with the versions of `run.castle`. */
  readonly replaceNode: (run: CastleRun, node: CastleNode) => Promise<unknown>;
  /** Adds or removes the guest agent's device with a drained restart, as `castle up` does. */
  readonly syncGuestAgent: (
    run: CastleRun,
    clients: NodeClients,
    node: CastleNode,
    force?: boolean,
  ) => Promise<void>;
  /** Adds or removes nodes, as `castle scale` does. */
  readonly scale: SpareContext["scale"];
  /** Only for a lab. */
  readonly buildSystem: BuildSystem;
}

/**
 * Upgrades the cluster step by step. The remaining work is derived from the running versions, so running the command
 * again resumes after an interruption. castle.yaml is updated after each successful step.
 * @throws CastleError lifecycle/upgrade-order, lifecycle/upgrade-blocked before anything is touched;
 *   lifecycle/upgrade-failed, lifecycle/timed-out
 */
export async function upgradeCastle(run: CastleRun, options: UpgradeOptions): Promise<UpgradePlan> {
  const { wanted, until, surgePool, tools } = options;
  const surge = makesRoom(run, options);
  const { scale } = tools;
  const spare = await readSpare(run.home);
  await assertNothingUnfinished(run, (other) => isRemoval(other, spare?.name));
  await forgetPause(run.home);
  return withClusterAccess(run, async (access) => {
    const api = requireApi(run.castle.name, access.api);
    const readRunning = async (now: CastleRun) => findOldest(await readRunningNodes(now, access));
    const { clients } = access;
    await resumeNodes(run, { ...access, api });
    let start = await settleSpare({ run, source: options.source, scale }, clients, readRunning);
    const planFor = (now: CastleRun) =>
      planUpgrade(now, access, wanted, (talos) => tools.renderInstallers(now, talos));
    const plan = await planFor(start.run);
    let steps = selectSteps(plan, until);
    const { running } = plan;
    const failing =
      steps.length === 0 ? [] : await prepare({ ...start, access, api, tools }, plan, { steps, surge });
    if ((options.surge === true || surgePool !== undefined) && steps.length > 0) {
      start = await addSpare({ ...start, running, scale }, steps, surgePool);
      steps = selectSteps(await planFor(start.run), until);
    }
    const work = { access, api, tools, before: new Set(failing.map(({ id }) => id)) };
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
  run: CastleRun,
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

function assertHealthy({ access, tools, before }: UpgradeWork, run: CastleRun) {
  return assertStillHealthy(run, () => tools.findFailingChecks(run, access.clients), before);
}

type FullContext = UpgradeContext & Pick<TalosContext, "renderInstallers">;

/** @throws CastleError command/usage */
function selectSteps({ steps, targets }: UpgradePlan, until: string | undefined): readonly UpgradeStep[] {
  const all = steps.map(({ step }) => step);
  if (until === undefined) return all;
  const last = all.findIndex(({ id }) => id === until);
  if (last !== -1) return all.slice(0, last + 1);
  if (isDone(until, targets)) return [];
  throw new CastleError("command/usage", {
    message: `This upgrade has no step ${until}, only ${all.map(({ id }) => id).join(", ") || "none"}`,
    hint: "castle upgrade --dry-run shows the steps",
  });
}

/** A step toward the targets that is no longer in the plan has already been completed. */
function isDone(id: string, targets: Versions): boolean {
  const [, product, minor] = /^(talos|kubernetes)-1\.(\d+)$/.exec(id) ?? [];
  if (product !== "talos" && product !== "kubernetes") return false;
  return Number(minor) <= minorOf(targets[product]);
}

/** @returns the checks that fail already, and do not matter to the upgrade */
async function prepare(
  { run, ...work }: Omit<UpgradeWork, "before"> & { readonly run: CastleRun },
  plan: UpgradePlan,
  { steps, surge }: Omit<Preflight, "failing">,
): Promise<readonly CheckResult[]> {
  const { tools } = work;
  const context = createContext(work, run);
  const { clients } = context;
  // castle.yaml may already specify other versions.
  const present = runWithVersions(run, plan.running);
  const { report } = run;
  const { lab } = run.infrastructure;
  const preflight = { id: "preflight", title: "Preflight checks" };
  const { failing } = await runStep(report, preflight, async () => {
    const failing = await settle(run, () => tools.findFailingChecks(run, clients));
    const obstacles = await findObstacles(run, context, { steps, surge, failing });
    if (obstacles.length > 0) throw blockedError(obstacles);
    return { failing, detail: "healthy, with enough space for the new images" };
  });
  for (const warning of await findNoexecVolumes(run, clients, steps)) report({ type: "warning", ...warning });
  const versions = listVersions(plan).slice(0, steps.length);
  if (lab !== undefined) await addSystems(lab, tools.buildSystem, versions);
  for (const pair of versions) await runWithVersions(run, pair).infrastructure.provideImages?.();
  if (tools.backups !== undefined) await secure(present, tools.backups);
  await runStep(report, { id: "images", title: "Images pre-pulled" }, async () => {
    if (steps.some(({ product }) => product === "talos")) {
      const registered = tools.registerExtensions(run);
      warnOnFailure(report, registered);
      // The factory may be unreachable from this machine and still have the schematics.
      await registered.catch(ignoreFailure);
    }
    await pullInstallers(context, steps);
    return pullImages(context, steps);
  });
  for (const node of await listNodesWithoutDevice(run, clients))
    await tools.syncGuestAgent(present, clients, node);
  return failing;
}

async function secure(run: CastleRun, { take, explainUnverified, verify }: BackupTools): Promise<void> {
  const { report } = run;
  await runStep(report, { id: "backup", title: "Backup" }, () => take(run));
  const verification = { id: "proof", title: "Backup verified" };
  const reason = await explainUnverified(run);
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
  readonly run: CastleRun;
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

function blockedError(obstacles: readonly Finding[]): CastleError {
  const lines = obstacles.map(
    ({ object, message, fix }) => `  ${object}: ${message}${fix === undefined ? "" : `\n    → ${fix}`}`,
  );
  return new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because these problems would stop the upgrade halfway:\n${lines.join("\n")}`,
    hint: "fix the listed problems, then run the same command again",
    details: { findings: obstacles },
  });
}
