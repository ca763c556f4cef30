import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { PodDisruptionBudgets } from "../../../clients/kubernetes/model/core.ts";
import { formatId, isReady } from "../../../clients/kubernetes/model/meta.ts";
import { findOwner, findWorkload, type Pod } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import { isMovable } from "../../../clients/kubernetes/node-removal.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { isSingleNode } from "../../../spec/workload-nodes.ts";
import { queryRunningCluster, withApiRetry } from "../../infrastructure/cluster-access.ts";
import { PowerControl } from "../../infrastructure/power-control.ts";
import { blockedError } from "./blocked-drain.ts";
import { assertOsdsRemovable } from "./ceph.ts";
import { type Budget, covers, isOwn, isStorage, summarizeBudget } from "./disruption-budgets.ts";
import type { DrainingRun } from "./draining-run.ts";
import { isStranded, listPinnedVolumes, type Placement, readPlacement, runsOn } from "./placement.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { withDirectApi } from "../../infrastructure/direct-api.ts";
import { LOST_ETCD_HINT } from "../../infrastructure/etcd/quorum-guard.ts";

/** What else a change does, by node names. A drained node in none of the lists only restarts. */
interface DrainScope {
  /** Their machines are deleted or wiped. */
  readonly leaving?: readonly string[];
  /** Their machines are created, again or for the first time. */
  readonly returning?: readonly string[];
  /** They stay off. */
  readonly stopping?: readonly string[];
}

/** Milliseconds for an API server that has just lost its etcd leader. */
const API_TIMEOUT_MS = 20_000;

/**
 * Refuses the drains that are known to fail or to endanger data. It changes nothing. A node that is down passes. So
 * does a restart without the API, which may be its repair.
 * @throws CastleError lifecycle/drain-blocked, lifecycle/storage-at-risk; kubernetes/unreachable if a node leaves
 */
export async function assertDrainable(
  run: DrainingRun,
  nodes: readonly CastleNode[],
  scope: DrainScope = {},
): Promise<void> {
  const { leaving = [], returning = [] } = scope;
  if (nodes.length === 0 || (await run.store.get("kubeconfig")) === undefined) return;
  const power = new PowerControl(run);
  const states = await Promise.all(nodes.map((node) => power.state(node).catch(ignoreFailure)));
  const names = nodes
    .filter((_, index) => states[index] !== "stopped" && states[index] !== "missing")
    .map(({ name }) => name);
  const check = async (api: Api, signal: AbortSignal) => {
    const [placement, budgets] = await Promise.all([
      readPlacement(api, signal),
      list(api, PodDisruptionBudgets, { signal }),
    ]);
    const running = names.filter((name) =>
      isReady(placement.nodes.find(({ metadata }) => metadata.name === name)),
    );
    await assertOsdsRemovable(api, {
      ...placement,
      leaving: running.filter((name) => leaving.includes(name)),
      returning,
      signal,
    });
    if (isSingleNode(run.castle)) return;
    const kept = budgets.filter(
      (budget) => run.ignoredBudgets?.includes(formatId(budget)) !== true && isFixed(budget, placement.pods),
    );
    const blocking = kept.flatMap((budget) => {
      const pods = running
        .map((name) => listHeldPods(budget, name, placement, scope))
        .find((held) => held.length > 0);
      return pods === undefined
        ? []
        : { ...summarizeBudget(budget, pods), node: pods[0]?.spec.nodeName ?? "" };
    });
    if (blocking[0] === undefined) return;
    throw blockedError(run, {
      summary: `${[...new Set(blocking.map(({ node }) => node))].join(", ")} cannot be drained`,
      node: blocking[0].node,
      pods: [...new Set(blocking.flatMap(({ pods }) => pods))],
      budgets: blocking,
      mayPass: false,
    });
  };
  if (leaving.length === 0) return queryRunningCluster(run, check);
  const retry = { ...run, timeout: Math.min(run.timeout, API_TIMEOUT_MS) };
  const staying = controlPlanes(run.castle).filter(({ name }) => !leaving.includes(name));
  // The quorum guard refuses to remove the last one.
  if (staying.length === 0) return;
  await withDirectApi(run, staying, (api) => withApiRetry(retry, () => check(api, run.signal))).catch(
    adviseStart,
  );
}

/** Adds a hint to run `castle start`. It does not suggest `castle up`, which refuses while a removal is unfinished. */
function adviseStart(cause: unknown): never {
  if (!(cause instanceof CastleError) || cause.code !== "kubernetes/unreachable") throw cause;
  const hint = `castle status shows which machines are off, and castle start switches them on; ${LOST_ETCD_HINT}`;
  throw new CastleError(cause.code, { message: cause.message, hint, cause });
}

/**
 * Whether a budget stays as it is during a drain. An operator may release its own once the node is cordoned, or move
 * the label that it selects to another pod, as for the primary of a database.
 */
function isFixed(budget: Budget, pods: readonly Pod[]): boolean {
  if (isOwn(budget) || isStorage(budget) || budget.status.currentHealthy === 0) return false;
  const { namespace, ownerReferences } = budget.metadata;
  const covered = pods.filter((pod) => covers(budget, pod));
  const owners = new Set(covered.map((pod) => findOwner(pod)?.name));
  const siblings = pods.filter(
    (pod) => pod.metadata.namespace === namespace && owners.has(findOwner(pod)?.name),
  );
  if (siblings.length > covered.length) return false;
  // CloudNativePG never releases a primary that has no replica.
  if (covered.length === 1 && covered[0]?.metadata.labels["cnpg.io/cluster"] !== undefined) return true;
  return ownerReferences.length === 0 && covered.every((pod) => findWorkload(pod) !== undefined);
}

/** The node's pods, if the budget cannot let all of them go, even one by one. */
function listHeldPods(
  budget: Budget,
  node: string,
  { pods, nodes, volumes }: Placement,
  { leaving = [], returning = [], stopping = [] }: DrainScope,
): readonly Pod[] {
  const absent = [node, ...stopping, ...leaving.filter((name) => !returning.includes(name))];
  const others = nodes.filter(({ metadata }) => !absent.includes(metadata.name));
  const addsNode = returning.some((name) => nodes.every(({ metadata }) => metadata.name !== name));
  const evicted = pods.filter(
    (pod) => covers(budget, pod) && isMovable(pod) && isReady(pod) && runsOn(pod, absent),
  );
  const stranded = evicted.filter(
    (pod) => !addsNode && (isStranded(pod, others) || listPinnedVolumes(pod, volumes, others).length > 0),
  );
  const { expectedPods, desiredHealthy } = budget.status;
  return expectedPods - Math.max(1, stranded.length) >= desiredHealthy
    ? []
    : evicted.filter((pod) => runsOn(pod, [node]));
}
