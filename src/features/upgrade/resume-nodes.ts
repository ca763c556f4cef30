import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { waitsForAgentDevice } from "../../clients/talos/guest-agent.ts";
import { readBootId } from "../../clients/talos/upgrade.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { listCordoned, uncordonNode } from "../../cluster/node/drain/cordon.ts";
import { type ClusterAccess, withApiRetry } from "../../cluster/infrastructure/cluster-access.ts";
import { assertInterruptible } from "../../cluster/infrastructure/etcd/quorum-guard.ts";
import { createInstaller } from "./lab-installer.ts";
import { listPreviousSystems, type PreviousSystem } from "./previous-systems.ts";
import { powerCycle, restartNode, waitForSystem } from "./restart-node.ts";
import { bootNewerTalos, describeStranded, findStrandedNodes, restoreQuorum } from "./stranded-nodes.ts";
import { affectNodes, type Effect } from "../../cluster/infrastructure/effects.ts";
import { readPowers } from "../../cluster/infrastructure/power-control.ts";
import { withKubeletRestarts } from "../../cluster/up/kubelets.ts";

type Access = ClusterAccess & { readonly api: KubernetesApi };

/** What an earlier run has left. It is done first, because the cluster cannot be judged in that state. */
export interface Repair {
  readonly note: string;
  readonly effects: readonly Effect[];
}

export function listRestarts(names: readonly string[]): readonly Effect[] {
  return names.flatMap((node): Effect[] => [
    { kind: "drain", node },
    { kind: "restart", node },
  ]);
}

/** What `resumeNodes` would do. Changes nothing. @param spare a worker that the caller removes if it is incomplete */
export async function planResume(
  run: CastleRun,
  { api, clients, power }: Access,
  spare?: string,
): Promise<readonly Repair[]> {
  const { castle, signal } = run;
  const stranded = await findStrandedNodes(run, clients);
  const records = Promise.all([listCordoned(api, signal), listPreviousSystems(api, signal)]);
  const found = await (stranded.length === 0 ? records : records.catch(ignoreFailure));
  const repairs = stranded.map(
    (one): Repair => ({
      note: `${describeStranded(one)}. It first restarts with the newer Talos.`,
      effects: found === undefined ? affectNodes("restart", [one.node]) : listRestarts([one.node.name]),
    }),
  );
  const [cordoned = [], previous = []] = found ?? [];
  for (const node of castle.nodes) {
    const { name } = node;
    const installedIn = previous.find((one) => one.node === name)?.bootId;
    if (installedIn === undefined && !cordoned.includes(name)) continue;
    const boot = await readBootId(await clients.trusted(node), { signal }).catch(ignoreFailure);
    if (boot !== undefined && boot === installedIn) {
      repairs.push({
        note: `${name} first restarts to finish an interrupted installation.`,
        effects: listRestarts([name]),
      });
    } else if (cordoned.includes(name)) {
      const isOff = boot === undefined && (await power.state(node).catch(ignoreFailure)) === "stopped";
      repairs.push({
        note: `${name} first returns to service after an interruption.`,
        effects: affectNodes("start", isOff ? [node] : []),
      });
    }
  }
  if (repairs.length > 0 && stranded.length === 0) await assertMachinesOn(run, cordoned, spare);
  return repairs;
}

/** Otherwise the command would fail after its repairs. They start a cordoned node, and remove a partial spare. */
async function assertMachinesOn(run: CastleRun, cordoned: readonly string[], spare?: string): Promise<void> {
  const powers = (await readPowers(run, run.castle.nodes)) ?? [];
  for (const [name, power] of powers) {
    if (name !== spare && (power === "missing" || (power === "stopped" && !cordoned.includes(name)))) {
      const message = `${name} ${power === "missing" ? "has no machine" : "is off"}`;
      throw new CastleError("talos/unreachable", {
        message,
        hint: "run castle up, then the same command again",
      });
    }
  }
}

export function describeRepairs(repairs: readonly Repair[]): readonly string[] {
  return [...repairs.map(({ note }) => note), "The remaining work is planned and checked after that."];
}

/**
 * Completes the restarts of an interrupted run, and uncordons its nodes. Afterward every node runs the system in its
 * default boot slot. Installation and rollback depend on that: both flip from the default slot, not from the one that
 * runs.
 */
export async function resumeNodes(run: CastleRun, access: Access): Promise<void> {
  const { castle, report, signal } = run;
  const { api, clients } = access;
  await recoverStranded(run, access);
  const [cordoned, previous] = await Promise.all([
    listCordoned(api, signal),
    listPreviousSystems(api, signal),
  ]);
  for (const node of castle.nodes) {
    const { name } = node;
    if (cordoned.includes(name))
      await runStep(report, { id: `release-${name}`, title: `${name}: running after an interruption` }, () =>
        waitForNode(run, access, node),
      );
    const system = previous.find((one) => one.node === name);
    if (
      system !== undefined &&
      system.bootId === (await readBootId(await clients.trusted(node), { signal }))
    ) {
      const step = { id: `resume-${name}`, title: `${name}: restart after an interrupted installation` };
      await runStep(report, step, () => bootDefaultSlot(run, access, node, system));
    } else if (cordoned.includes(name)) await uncordonNode(api, name, signal);
  }
}

async function recoverStranded(run: CastleRun, { api, clients, power }: Access): Promise<void> {
  const stranded = await findStrandedNodes(run, clients);
  if (stranded.length === 0) return;
  const readNodes = () => listCordoned(api, run.signal);
  if ((await readNodes().catch(ignoreFailure)) === undefined) {
    await restoreQuorum(run, clients, stranded);
    await withApiRetry(run, readNodes);
    return;
  }
  for (const one of stranded) {
    const { node } = one;
    const context = { run, clients, powerCycle: () => powerCycle(power, node) };
    const step = { id: `etcd-recovery-${node.name}`, title: `${node.name}: return to the newer Talos` };
    await runStep(run.report, step, async () => {
      await restartNode(context, node, {
        to: undefined,
        // Its member is down already, so the restart costs no vote.
        assertAllowed: () => Promise.resolve(),
        begin: () => bootNewerTalos(run, clients, one),
      });
    });
  }
}

/** The node may be restarting, or off for a change of the guest agent's device. */
async function waitForNode(run: CastleRun, { clients, power }: Access, node: CastleNode): Promise<void> {
  const lacksDevice = await waitsForAgentDevice(await clients.trusted(node), { signal: run.signal }).catch(
    ignoreFailure,
  );
  if (lacksDevice === true) return;
  const isUnreachable = lacksDevice === undefined;
  if (isUnreachable && (await power.state(node).catch(ignoreFailure)) === "stopped") await power.on(node);
  await withKubeletRestarts(run, clients, () =>
    waitForSystem({ run, clients }, node, { before: undefined, to: undefined }),
  );
}

/** Talos does not report which slot is the default, so only a restart shows whether the installation was completed. */
async function bootDefaultSlot(
  run: CastleRun,
  { api, clients, power }: Access,
  node: CastleNode,
  { before }: PreviousSystem,
): Promise<void> {
  const installer = createInstaller(run, clients);
  const context = { run, clients, api, powerCycle: () => powerCycle(power, node) };
  const assertAllowed = async () => {
    await assertInterruptible(run, clients, node, `Restarting ${node.name}`);
  };
  await installer.waitUntilIdle(node, before);
  await restartNode(context, node, { to: undefined, assertAllowed, begin: () => installer.reboot(node) });
}
