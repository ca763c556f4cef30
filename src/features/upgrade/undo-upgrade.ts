import type { ChangeRun } from "../../cluster/change/change.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { nodeSchematicId, normalizeSchematic } from "../../clients/talos/schematic.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { runsKubernetes } from "../../spec/versions.ts";
import { runsGuestAgent } from "../../clients/talos/guest-agent.ts";
import { selectImageArgs } from "../../clients/talos/install-config.ts";
import { ignoreLostAnswer } from "../../clients/talos/upgrade.ts";
import {
  type ClusterAccess,
  requireApi,
  withClusterAccess,
} from "../../cluster/infrastructure/cluster-access.ts";
import { assertInterruptible } from "../../cluster/infrastructure/etcd/quorum-guard.ts";
import { assertNothingUnfinished } from "../../cluster/infrastructure/ledger/unfinished.ts";
import type { SpecSource } from "../../cluster/node/spec-edit.ts";
import { assertStillHealthy } from "./health.ts";
import { createInstaller } from "./lab-installer.ts";
import { kubernetesVersions } from "./path.ts";
import { assertNotPaused, forgetPause } from "./pause.ts";
import { forgetPreviousSystem, listPreviousSystems, type PreviousSystem } from "./previous-systems.ts";
import { powerCycle, restartNode } from "./restart-node.ts";
import { describeRepairs, listRestarts, planResume, resumeNodes } from "./resume-nodes.ts";
import { readRunningNodes } from "./running-versions.ts";
import { readRunningSchematic, type SchematicContext } from "./schematics.ts";
import { editConfig, recordInstallers, type TalosContext } from "./upgrade-talos.ts";
import { runWithVersions, writeVersions } from "./versions-edit.ts";
import {
  assertDowngradable,
  downgradeEtcd,
  type EtcdDowngrade,
  planEtcdDowngrade,
} from "./etcd-downgrade.ts";
import type { ChangePlan } from "../../cluster/plan/change-plan.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { collectProblems } from "../../cluster/hypervisor/preflight.ts";
import { blockedError } from "./preflight.ts";
import { assertAccepted } from "./review.ts";
import { findTupprUpgrades } from "./tuppr.ts";
import type { UpgradeTools } from "./options.ts";
import type { UndoneNode } from "./documents.ts";

/**
 * The nodes that the last Talos step changed, in rollback order. Changes nothing.
 * @throws CastleError lifecycle/upgrade-order if there is nothing to roll back to
 */
async function listUndoneNodes(
  run: Pick<ChangeRun, "castle" | "signal">,
  access: Pick<ClusterAccess, "clients" | "api">,
): Promise<readonly UndoneNode[]> {
  const { castle, signal } = run;
  const [running, previous] = await Promise.all([
    readRunningNodes(run, access),
    listPreviousSystems(requireApi(castle.name, access.api), signal),
  ]);
  const nodes: UndoneNode[] = [];
  for (const { name, talos } of running) {
    const kept = previous.find(({ node }) => node === name);
    const node = castle.nodes.find((one) => one.name === name);
    if (node === undefined || kept === undefined || ![kept.before, kept.after].includes(talos)) continue;
    const extensions = talos === kept.after && (await hasOtherExtensions({ run, ...access }, node, kept));
    nodes.push({ name, from: talos, to: kept.before, ...(extensions ? { extensions } : {}) });
  }
  if (nodes.length === 0) {
    throw new CastleError("lifecycle/upgrade-order", {
      message: `No node of cluster ${castle.name} has a previous Talos version to roll back to: none runs the version that castle upgrade last installed, or all were already rolled back`,
      hint: "castle backup list shows what can be restored",
    });
  }
  const kubernetes = kubernetesVersions(running);
  const older = nodes.find(({ to }) => !kubernetes.every((version) => runsKubernetes(to, version)));
  if (older === undefined) return nodes;
  throw new CastleError("lifecycle/upgrade-order", {
    message: `Talos ${older.to} does not support Kubernetes ${kubernetes.find((version) => !runsKubernetes(older.to, version))}, and --undo rolls back only Talos`,
    hint: "castle backup list shows what can be restored, including the earlier Kubernetes version",
  });
}

async function hasOtherExtensions(
  context: SchematicContext,
  node: CastleNode,
  { schematic }: PreviousSystem,
): Promise<boolean> {
  return schematic !== undefined && schematic !== (await readRunningSchematic(context, node));
}

/** A rollback with its effects and refusals. The dry run and the real run both work from it. */
export interface UndoReview extends ChangePlan {
  /** Empty if the cluster cannot be read before its repairs. */
  readonly nodes: readonly UndoneNode[];
  readonly etcd?: EtcdDowngrade | undefined;
  readonly needsRepair?: true;
}

/** Changes nothing. @throws CastleError lifecycle/upgrade-order, lifecycle/unfinished */
export async function reviewUndo(run: ChangeRun): Promise<UndoReview> {
  // Before the nodes are read, because another operation may have left one half removed.
  await assertNothingUnfinished(run);
  return withClusterAccess(run, async (access) => {
    const repairs = await planResume(run, { ...access, api: requireApi(run.castle.name, access.api) });
    if (repairs.length === 0) return checkUndo(run, access);
    const {
      nodes = [],
      effects = [],
      notes = [],
    } = (await checkUndo(run, access).catch(ignoreUntilRepaired)) ?? {};
    return {
      nodes,
      needsRepair: true,
      effects: [...repairs.flatMap((repair) => repair.effects), ...effects],
      notes: [...describeRepairs(repairs), ...notes],
    };
  });
}

/** A repair can make the cluster readable, but gives it nothing to roll back to. */
function ignoreUntilRepaired(error: unknown): undefined {
  if (!isFailure(error) || error.code !== "lifecycle/upgrade-order") return ignoreFailure(error);
  throw new CastleError(error.code, {
    message: error.message,
    hint: "castle up returns cordoned nodes to service, and castle upgrade finishes an interrupted upgrade",
  });
}

async function checkUndo(run: ChangeRun, access: ClusterAccess): Promise<UndoReview> {
  const nodes = await listUndoneNodes(run, access);
  const etcd = await planEtcdDowngrade(run, access.clients, nodes);
  const tuppr = await findTupprUpgrades(requireApi(run.castle.name, access.api), run.signal);
  return {
    nodes,
    etcd,
    effects: listRestarts(nodes.filter(needsRestart).map(({ name }) => name)),
    notes:
      etcd === undefined
        ? []
        : [
            `etcd is downgraded from ${etcd.from} to ${etcd.to} before the first rollback, and keeps its data.`,
          ],
    refusals: [
      ...(await collectProblems(() => etcd && assertDowngradable(run, access.clients, etcd))),
      ...(tuppr.length === 0 ? [] : [blockedError(tuppr)]),
    ],
  };
}

function needsRestart({ from, to, extensions }: UndoneNode): boolean {
  return from !== to || extensions === true;
}

type UndoContext = Omit<TalosContext, "replaceNode">;

export interface UndoOptions {
  readonly source: SpecSource;
  readonly tools: Pick<
    UpgradeTools,
    "findFailingChecks" | "renderInstallers" | "updateImage" | "syncGuestAgent"
  >;
}

/**
 * Rolls back the nodes that the last Talos step changed, one at a time. An unhealthy cluster can be rolled back: only
 * the checks that pass now must keep passing. Running the command again resumes after an interruption.
 * @throws CastleError lifecycle/upgrade-order before anything is touched; lifecycle/quorum, lifecycle/upgrade-failed
 */
export async function undoUpgrade(
  run: ChangeRun,
  { source, tools }: UndoOptions,
  reviewed?: UndoReview,
): Promise<readonly UndoneNode[]> {
  const { castle, signal } = run;
  let review = assertAccepted(reviewed ?? (await reviewUndo(run)));
  await forgetPause(run.home);
  return withClusterAccess(run, async (access) => {
    const { clients } = access;
    const api = requireApi(castle.name, access.api);
    if (review.needsRepair === true) {
      await resumeNodes(run, { ...access, api });
      review = assertAccepted(await checkUndo(run, access));
      await run.extendPlan?.(review.effects);
    }
    const { nodes, etcd } = review;
    const findFailing = () => tools.findFailingChecks(run, clients);
    const before = new Set((await findFailing()).map(({ id }) => id));
    const context: UndoContext = {
      run,
      clients,
      api,
      installer: createInstaller(run, clients),
      powerCycle: (node: CastleNode) => powerCycle(access.power, node),
      syncGuestAgent: (node, force) => tools.syncGuestAgent(run, clients, node, force),
      renderInstallers: (talos: string) => tools.renderInstallers(run, talos),
      assertHealthy: () => assertStillHealthy(run, findFailing, before),
    };
    const previous = await listPreviousSystems(api, signal);
    if (etcd !== undefined) await downgradeEtcd(run, clients, etcd);
    for (const { name, to } of nodes.filter(needsRestart)) {
      const node = castle.nodes.find((one) => one.name === name);
      const kept = previous.find((one) => one.node === name);
      if (node === undefined || kept === undefined) throw new Error(`${name} has no earlier system`);
      await assertNotPaused(run.home);
      const step = { id: `undo-${name}`, title: `${name}: rollback to Talos ${to}` };
      await runStep(run.report, step, async () => {
        await rollBackNode(context, node, kept);
        await context.assertHealthy();
      });
    }
    // The nodes that the undone step had not reached run the same version.
    const talos = nodes[0]?.to ?? castle.talos.version;
    await recordInstallers(context, talos);
    await writeVersions(source, { talos }, run.castle);
    for (const { name } of nodes) await forgetPreviousSystem(api, name, signal);
    await tools.updateImage(runWithVersions(run, { talos }));
    if (nodes.some(({ extensions }) => extensions === true)) warnOfExtensions(run, previous);
    return nodes;
  });
}

/** A schematic's id does not reveal its extensions, so castle cannot write them into castle.yaml. */
function warnOfExtensions({ castle, report }: ChangeRun, previous: readonly PreviousSystem[]): void {
  const differs = (node: CastleNode) =>
    previous.some(
      (kept) =>
        kept.node === node.name &&
        normalizeSchematic(castle, node, kept.schematic ?? "") !== nodeSchematicId(castle, node),
    );
  if (!castle.nodes.some(differs)) return;
  report({
    type: "warning",
    message:
      "The nodes were rolled back to their previous extensions and kernel arguments, which differ from castle.yaml",
    hint: "revert them there and run castle up; otherwise the next castle upgrade repeats the change",
  });
}

async function rollBackNode(context: UndoContext, node: CastleNode, kept: PreviousSystem): Promise<void> {
  const { run, clients, installer } = context;
  const assertAllowed = async () => {
    await assertInterruptible(run, clients, node, `Restarting ${node.name} with its previous Talos version`);
  };
  await assertAllowed();
  const hasAgent = await runsGuestAgent(await clients.trusted(node), { signal: run.signal });
  if (kept.hadGuestAgent) await context.syncGuestAgent(node, true);
  await editConfig(context, node, (document) => selectImageArgs(document, kept.before));
  const begin = () => installer.rollBack(node).catch(ignoreLostAnswer);
  await restartNode(context, node, { to: kept.before, assertAllowed, begin });
  if (await hasOtherExtensions(context, node, kept)) {
    throw new CastleError("lifecycle/upgrade-failed", {
      message: `${node.name} restarted from its other boot slot, which does not have the previous extensions`,
      hint: "revert the extensions and talos.kernelArgs in castle.yaml, then: castle upgrade",
      details: { node: node.name },
    });
  }
  if (hasAgent && !kept.hadGuestAgent) await context.syncGuestAgent(node);
}
