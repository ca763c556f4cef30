import { CastleError } from "../../errors/castle-error.ts";
import { runStep } from "../../journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { runsKubernetes } from "../../spec/versions.ts";
import type { CastleRun } from "../castle-run.ts";
import { type ClusterAccess, withClusterAccess } from "../infrastructure/cluster-access.ts";
import { assertInterruptible } from "../infrastructure/etcd/quorum-guard.ts";
import { assertNothingUnfinished } from "../infrastructure/ledger/unfinished.ts";
import type { SpecSource } from "../nodes/spec-edit.ts";
import { assertStillHealthy } from "./health.ts";
import { createInstaller } from "./lab-installer.ts";
import { kubernetesVersions } from "./path.ts";
import { assertNotPaused, forgetPause } from "./pause.ts";
import { forgetPreviousSystem, listPreviousSystems } from "./previous-systems.ts";
import { powerCycle, restartNode } from "./restart-node.ts";
import { readRunningNodes, requireApi } from "./running-versions.ts";
import { withSilencedAlerts } from "./silence-alerts.ts";
import type { UpgradeTools } from "./upgrade.ts";
import { recordInstallers, releaseNodes, type TalosContext } from "./upgrade-talos.ts";
import { runWithVersions, writeVersions } from "./versions-edit.ts";

/** A node that goes back to the Talos in its other slot. */
export interface UndoneNode {
  readonly name: string;
  /** What runs now; the same as `to` if an interrupted run has taken it back, or Talos itself. */
  readonly from: string;
  readonly to: string;
}

/**
 * The nodes that the last step of Talos has changed, in the order in which they go back. Changes nothing.
 * @throws CastleError lifecycle/upgrade-order if there is nothing to go back to
 */
export async function planUndo(
  run: Pick<CastleRun, "castle" | "signal">,
  access: Pick<ClusterAccess, "clients" | "api">,
): Promise<readonly UndoneNode[]> {
  const { castle, signal } = run;
  const [running, previous] = await Promise.all([
    readRunningNodes(run, access),
    listPreviousSystems(requireApi(castle.name, access.api), signal),
  ]);
  const nodes = running.flatMap(({ name, talos }): readonly UndoneNode[] => {
    const kept = previous.find(({ node }) => node === name);
    const isKept = kept !== undefined && [kept.before, kept.after].includes(talos);
    return isKept ? [{ name, from: talos, to: kept.before }] : [];
  });
  if (nodes.length === 0) {
    throw new CastleError("lifecycle/upgrade-order", {
      message: `No node of castle ${castle.name} has an earlier Talos to go back to: none runs what castle upgrade installed last, or all went back already`,
      hint: "castle backups shows what can be restored",
    });
  }
  const kubernetes = kubernetesVersions(running);
  const older = nodes.find(({ to }) => !kubernetes.every((version) => runsKubernetes(to, version)));
  if (older === undefined) return nodes;
  throw new CastleError("lifecycle/upgrade-order", {
    message: `Talos ${older.to} does not run Kubernetes ${kubernetes.find((version) => !runsKubernetes(older.to, version))}, and --undo takes back Talos alone`,
    hint: "castle backups shows what can be restored, with the Kubernetes of that time",
  });
}

type UndoContext = Omit<TalosContext, "replaceNode">;

export interface UndoOptions {
  readonly source: SpecSource;
  readonly tools: Pick<UpgradeTools, "findFailingChecks" | "renderInstallers" | "updateImage">;
}

/**
 * Takes the nodes that the last step of Talos has changed back to the Talos before, one after the other. A castle that is
 * not well may go back: only what is healthy now has to stay so. The same command goes on after an interruption.
 * @throws CastleError lifecycle/upgrade-order before anything is touched; lifecycle/quorum, lifecycle/upgrade-failed
 */
export async function undoUpgrade(
  run: CastleRun,
  { source, tools }: UndoOptions,
): Promise<readonly UndoneNode[]> {
  const { castle, signal } = run;
  await assertNothingUnfinished(run);
  await forgetPause(run.home);
  return withClusterAccess(run, async (access) => {
    const { clients } = access;
    const api = requireApi(castle.name, access.api);
    await releaseNodes(run, { clients, api });
    const nodes = await planUndo(run, access);
    const findFailing = () => tools.findFailingChecks(run, clients);
    const before = new Set((await findFailing()).map(({ id }) => id));
    const context: UndoContext = {
      run,
      clients,
      api,
      installer: createInstaller(run, clients),
      powerCycle: (node: CastleNode) => powerCycle(access.power, node),
      renderInstallers: (talos: string) => tools.renderInstallers(run, talos),
      assertHealthy: () => assertStillHealthy(run, findFailing, before),
    };
    for (const { name, from, to } of nodes) {
      const node = castle.nodes.find((one) => one.name === name);
      if (node === undefined) throw new Error(`the castle has no node ${name}`);
      if (from === to) continue;
      await assertNotPaused(run.home);
      await runStep(run.report, { id: `undo-${name}`, title: `${name}: Talos ${to} again` }, async () => {
        await withSilencedAlerts(context, node, async () => {
          await takeBack(context, node, to);
          await context.assertHealthy();
        });
        return undefined;
      });
    }
    // The nodes that the undone step had not reached run the same version.
    const talos = nodes[0]?.to ?? castle.talos.version;
    await recordInstallers(context, talos);
    await writeVersions(source, { talos });
    for (const { name } of nodes) await forgetPreviousSystem(api, name, signal);
    await tools.updateImage(runWithVersions(run, { talos }));
    return nodes;
  });
}

async function takeBack(context: UndoContext, node: CastleNode, to: string): Promise<void> {
  const { run, clients, installer } = context;
  const assertAllowed = async () => {
    await assertInterruptible(run, clients, node, `Restarting ${node.name} with its earlier Talos`);
  };
  await assertAllowed();
  const begin = async () => {
    try {
      await installer.rollBack(node);
    } catch (error) {
      // The node may be gone before its answer is here; its next boot tells what became of the request.
      if (!(error instanceof CastleError) || error.code !== "talos/unreachable") throw error;
    }
  };
  await restartNode(context, node, { to, assertAllowed, begin });
}
