import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { listReadyAgents } from "../../../clients/kubernetes/network-agents.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import type { NodeClients } from "../../infrastructure/node-clients.ts";
import { findVipHolder, handOverVip } from "../../infrastructure/vip-holder.ts";
import { type Absence, type Baseline, losesDisks, recordBaseline } from "./baseline.ts";
import { cordonNode, uncordonNode } from "./cordon.ts";
import { drainNode } from "./drain-node.ts";
import type { DrainingRun } from "./draining-run.ts";
import { waitForRebuilds } from "./longhorn.ts";
import { waitForNodeNetwork } from "./node-network.ts";
import { readPlacement } from "./placement.ts";
import { type RecoveryFailure, waitForRecovery } from "./recovery.ts";
import { withSilencedAlerts } from "./silence-alerts.ts";

/* The one procedure by which every command takes nodes down and brings them back. */

export interface TakeDownContext {
  readonly run: DrainingRun;
  readonly clients: NodeClients;
  /** Connects through other nodes, if there are any. Undefined: Kubernetes does not run, so nothing is drained. */
  readonly api: KubernetesApi | undefined;
}

interface TakeDown {
  readonly nodes: readonly CastleNode[];
  readonly absence: Absence;
  /** Checks etcd's quorum, before the drain and after it. @throws CastleError */
  readonly assertAllowed: () => Promise<unknown>;
  /** The nodes are known to run no pods, even if Kubernetes still reports them as Ready. */
  readonly isDead?: boolean;
}

/**
 * Checks the quorum, silences alerts, records what is ready, drains the nodes, moves the VIP, and calls `stop`. If a step
 * before `stop` fails, the nodes are uncordoned. After an interruption, the next run finds them with `listCordoned`.
 * @returns what `bringBack` waits for
 * @throws CastleError lifecycle/quorum, lifecycle/storage-at-risk, lifecycle/drain-blocked
 */
export async function takeDown(
  context: TakeDownContext,
  request: TakeDown,
  stop: (baseline: Baseline) => Promise<void>,
): Promise<Baseline> {
  const { run, api } = context;
  const { nodes, absence, assertAllowed } = request;
  const names = nodes.map(({ name }) => name);
  await assertAllowed();
  return withSilences(context, nodes, async () => {
    const baseline =
      api === undefined
        ? { nodes: names, absence, items: [] }
        : await withApiRetry(run, () => examine(run, api, request));
    await uncordonOnFailure(context, nodes, async () => {
      if (api !== undefined && request.isDead !== true) await drainAll(run, api, request);
      // The drains may have taken minutes.
      await assertAllowed();
      await releaseVip(context, request);
    });
    await stop(baseline);
    return baseline;
  });
}

/**
 * Calls `start`, and waits for everything that was ready before `takeDown`.
 * @throws CastleError with the code `failure`
 */
export function bringBack<T>(
  context: Omit<TakeDownContext, "clients">,
  baseline: Baseline,
  failure: RecoveryFailure,
  start: () => Promise<T>,
): Promise<T> {
  const { run, api } = context;
  const nodes = run.castle.nodes.filter(({ name }) => baseline.nodes.includes(name));
  return withSilences(context, nodes, async () => {
    const result = await start();
    if (api !== undefined) await waitForRecovery(run, api, baseline, failure);
    return result;
  });
}

interface Restart extends Pick<TakeDown, "assertAllowed"> {
  readonly node: CastleNode;
  readonly command: "up" | "upgrade";
}

/** Both halves for one node. It stays cordoned until its pod network is ready again, or the restart has failed. */
export async function drainAndRestart(
  context: TakeDownContext,
  { node, command, assertAllowed }: Restart,
  restart: () => Promise<void>,
): Promise<void> {
  const { run, api } = context;
  const baseline = await takeDown(context, { nodes: [node], absence: "restart", assertAllowed }, () =>
    uncordonOnFailure(context, [node], async () => {
      if (api === undefined) return restart();
      const before = await withApiRetry(run, () => listReadyAgents(api, node.name, run.signal));
      await restart();
      await waitForNodeNetwork(run, api, { node: node.name, before, command });
    }),
  );
  if (api === undefined) return;
  await bringBack(
    context,
    baseline,
    command === "up" ? "lifecycle/timed-out" : "lifecycle/upgrade-failed",
    () => withApiRetry(run, () => uncordonNode(api, node.name, run.signal)),
  );
}

async function examine(
  run: DrainingRun,
  api: KubernetesApi,
  { nodes, absence, isDead = false }: TakeDown,
): Promise<Baseline> {
  const names = nodes.map(({ name }) => name);
  const placement = await readPlacement(api, run.signal);
  const running = names.filter(
    (name) => !isDead && isReady(placement.nodes.find(({ metadata }) => metadata.name === name)),
  );
  await waitForRebuilds(run, api, running);
  return recordBaseline(run, api, placement, { nodes: names, absence });
}

async function drainAll(run: DrainingRun, api: KubernetesApi, { nodes, absence }: TakeDown): Promise<void> {
  // Otherwise pods would move to the next of them.
  for (const { name } of nodes.slice(1)) await withApiRetry(run, () => cordonNode(api, name, run.signal));
  for (const { name } of nodes) {
    // All of its pods start elsewhere at once, and a busy API server may leave a call unanswered.
    await runStep(run.report, { id: `drain-${name}`, title: `${name}: drained, ingress first` }, () =>
      withApiRetry(run, () => drainNode(run, api, name, { isLeaving: losesDisks(absence) })),
    );
  }
}

/** In a restart, Talos releases the VIP by itself, and any other control plane may take it. */
async function releaseVip(
  { run, clients }: TakeDownContext,
  { nodes, absence, isDead }: TakeDown,
): Promise<void> {
  if (absence === "restart" || isDead === true) return;
  // The next candidate may be one of these nodes too.
  for (const _ of nodes.filter(({ role }) => role === "controlplane")) {
    const holder = await findVipHolder(run, clients);
    if (holder === undefined || nodes.every(({ name }) => name !== holder.name)) return;
    await runStep(run.report, { id: `vip-${holder.name}`, title: `${holder.name}: VIP released` }, () =>
      handOverVip(run, clients, holder, !losesDisks(absence)),
    );
  }
}

async function uncordonOnFailure(
  { run, api }: TakeDownContext,
  nodes: readonly CastleNode[],
  work: () => Promise<void>,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (api !== undefined && isFailure(error))
      for (const { name } of nodes) await uncordonNode(api, name, run.signal).catch(ignoreFailure);
    throw error;
  }
}

function withSilences<T>(
  { run, api }: Omit<TakeDownContext, "clients">,
  [node, ...others]: readonly CastleNode[],
  work: () => Promise<T>,
): Promise<T> {
  if (api === undefined || node === undefined) return work();
  return withSilencedAlerts({ run, api }, node, () => withSilences({ run, api }, others, work));
}
