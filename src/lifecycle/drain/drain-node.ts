import { ignoreFailure, isFailure } from "../../errors/failure.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import type { CastleRun } from "../castle-run.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { drainIngressFirst } from "./ingress-first.ts";
import { cordonNode, uncordonNode } from "./cordon.ts";
import { listHealthyBudgets, listNodeBudgets, type NodeBudget } from "./disruption-budgets.ts";
import { isSingleNode } from "../../spec/workload-nodes.ts";
import { formatClaim } from "../../volumes/layout.ts";
import { listPersistentVolumes } from "../../volumes/persistent-volumes.ts";
import { Nodes } from "../../kubernetes/model/core.ts";
import { isReady } from "../../kubernetes/model/meta.ts";
import { find } from "../../kubernetes/model/read.ts";
import { blockedError } from "./blocked-drain.ts";

type DrainRun = Pick<CastleRun, "signal" | "timeout" | "report" | "ignoredBudgets" | "healthyBudgets"> & {
  readonly castle: Pick<CastleRun["castle"], "nodes">;
};

/**
 * Cordons and drains a node, runs the work, and uncordons the node, also after a failure. After an interruption the node
 * may be restarting, so it stays cordoned: the next run finds it with `listCordoned`.
 * @throws CastleError lifecycle/drain-blocked before the work begins
 */
export async function withDrainedNode(
  run: DrainRun,
  api: KubernetesApi,
  name: string,
  work: () => Promise<void>,
): Promise<void> {
  const uncordon = () => uncordonNode(api, name, run.signal);
  try {
    // All of its pods start elsewhere at once, and a busy API server may leave a call unanswered.
    await withApiRetry(run, () => drainNode(run, api, name));
    await work();
  } catch (error) {
    if (isFailure(error)) await uncordon().catch(ignoreFailure);
    throw error;
  }
  await withApiRetry(run, uncordon);
}

/**
 * A budget that allows no eviction now may allow one later. CloudNativePG moves its primary away from a cordoned node.
 * Longhorn deletes its budget when the node is cordoned and the pods that use its volumes have terminated. On a single
 * node no budget can be satisfied, so the drain only stops the pods gracefully.
 */
export async function drainNode(run: DrainRun, api: KubernetesApi, name: string): Promise<void> {
  const { signal, timeout, report, ignoredBudgets = [], healthyBudgets = new Set() } = run;
  for (const id of await listHealthyBudgets(api, signal)) healthyBudgets.add(id);
  // A workload that is only recovering from an earlier drain keeps its protection.
  const wasBroken = ({ id, isDown }: NodeBudget) => isDown && !healthyBudgets.has(id);
  const warnOfLoss = () => report({ type: "warning", message: `${name} is not Ready, so it is not drained` });
  if (!(await cordonNode(api, name, signal)).isReady) return warnOfLoss();
  // A node that is off or hangs stays Ready for up to a minute.
  let hasFailed = false;
  const isLost = async () => (hasFailed ||= !isReady(await find(api, Nodes, { name, signal })));
  await warnOfPinnedPods(run, api, name);
  const selectOverridden = async (refused: readonly string[]) => {
    const budgets = await listNodeBudgets(api, name, signal);
    const kept = isSingleNode(run.castle)
      ? []
      : budgets.filter((one) => !one.isFutile && !wasBroken(one) && !ignoredBudgets.includes(one.id));
    for (const budget of budgets) {
      const { id, pods: covered, isStorage } = budget;
      if (isStorage && budgets.some((other) => !other.isStorage)) break;
      const pods = covered.filter(
        (pod) => refused.includes(pod) && !kept.some((one) => one.pods.includes(pod)),
      );
      if (pods.length === 0) continue;
      const reason = wasBroken(budget)
        ? "none of its pods was ready before the drain"
        : `the workload may be unavailable until ${name} is back`;
      const message = `Stopping ${pods.join(", ")} despite PodDisruptionBudget ${id}: ${reason}`;
      report({ type: "warning", message });
      return pods;
    }
    return [];
  };
  const left = await drainIngressFirst(api, name, { timeout, signal, selectOverridden, isLost });
  if (hasFailed) return warnOfLoss();
  if (left.length === 0) return;
  throw blockedError(run, {
    summary: `${name} was not taken down, because these pods were still on it after ${timeout / 1000} s`,
    node: name,
    pods: left,
    budgets: await listNodeBudgets(api, name, signal),
    mayPass: true,
  });
}

async function warnOfPinnedPods(
  { castle, report, signal }: DrainRun,
  api: KubernetesApi,
  name: string,
): Promise<void> {
  if (castle.nodes.find((node) => node.name === name)?.storage === undefined) return;
  const claims = (await listPersistentVolumes(api, signal))
    .filter(({ node, claimUid }) => node === name && claimUid !== undefined)
    .map(({ claim }) => formatClaim(claim));
  if (claims.length === 0) return;
  report({
    type: "warning",
    message: `Pods that use ${claims.join(", ")} are stopped until ${name} is back, because their data is on its disk`,
  });
}
