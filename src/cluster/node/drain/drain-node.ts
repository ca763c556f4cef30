import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { DrainingRun } from "./draining-run.ts";
import { drainIngressFirst } from "./ingress-first.ts";
import { cordonNode } from "./cordon.ts";
import { listHealthyBudgets, listNodeBudgets, type NodeBudget } from "./disruption-budgets.ts";
import { isSingleNode } from "../../../spec/workload-nodes.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { listPersistentVolumes } from "../../volumes/persistent-volumes.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import type { DrainOptions } from "../../../clients/kubernetes/node-removal.ts";
import { blockedError } from "./blocked-drain.ts";
import type { StepResult } from "../../../support/journal/step.ts";

type DrainRun = Pick<DrainingRun, "signal" | "timeout" | "report" | "ignoredBudgets" | "healthyBudgets"> & {
  readonly castle: Pick<DrainingRun["castle"], "nodes">;
};

/** Milliseconds for which a budget of castle's own platform holds up a node that leaves. */
const OWN_BUDGET_TIMEOUT_MS = 20_000;

/**
 * A budget that allows no eviction now may allow one later. CloudNativePG moves its primary away from a cordoned node.
 * Longhorn deletes its budget when the node is cordoned and the pods that use its volumes have terminated. On a single
 * node no budget can be satisfied, so the drain only stops the pods gracefully.
 * @throws CastleError lifecycle/drain-blocked
 */
export async function drainNode(
  run: DrainRun,
  api: KubernetesApi,
  name: string,
  { isLeaving = false, only }: Pick<DrainOptions, "only"> & { readonly isLeaving?: boolean } = {},
): Promise<StepResult | undefined> {
  const { signal, timeout, report, ignoredBudgets = [], healthyBudgets = new Set() } = run;
  for (const id of await listHealthyBudgets(api, signal)) healthyBudgets.add(id);
  // A workload that is only recovering from an earlier drain keeps its protection.
  const wasBroken = ({ id, isDown }: NodeBudget) => isDown && !healthyBudgets.has(id);
  const warnOfLoss = () => {
    report({ type: "warning", message: `${name} is not Ready, so it is not drained` });
    return { detail: "not Ready", incomplete: true };
  };
  if (!(await cordonNode(api, name, signal)).isReady) return warnOfLoss();
  // A node that is off or hangs stays Ready for up to a minute.
  let hasFailed = false;
  const isLost = async () => (hasFailed ||= !isReady(await find(api, Nodes, { name, signal })));
  if (only === undefined) await warnOfPinnedPods(run, api, name);
  // The remaining nodes may be down or full, and the removal may be what repairs that.
  const refusedAt = new Map<string, number>();
  const hasWaited = ({ id }: NodeBudget) =>
    performance.now() - (refusedAt.get(id) ?? Infinity) >= Math.min(OWN_BUDGET_TIMEOUT_MS, timeout / 4);
  const selectOverridden = async (refused: readonly string[]) => {
    const budgets = await listNodeBudgets(api, name, signal);
    for (const { id, isOwn, pods } of budgets)
      if (isLeaving && isOwn && !refusedAt.has(id) && pods.some((pod) => refused.includes(pod)))
        refusedAt.set(id, performance.now());
    const kept = isSingleNode(run.castle)
      ? []
      : budgets.filter(
          (one) => !one.isFutile && !hasWaited(one) && !wasBroken(one) && !ignoredBudgets.includes(one.id),
        );
    for (const budget of budgets) {
      const { id, pods: covered, isStorage } = budget;
      if (isStorage && budgets.some((other) => !other.isStorage)) break;
      const pods = covered.filter(
        (pod) => refused.includes(pod) && !kept.some((one) => one.pods.includes(pod)),
      );
      if (pods.length === 0) continue;
      const reason = wasBroken(budget)
        ? "none of its pods was ready before the drain"
        : `the workload may be unavailable until ${isLeaving ? "its pods run on another machine" : `${name} is back`}`;
      const message = `Stopping ${pods.join(", ")} despite PodDisruptionBudget ${id}: ${reason}`;
      report({ type: "warning", message });
      return pods;
    }
    return [];
  };
  const left = await drainIngressFirst(api, name, { timeout, signal, only, selectOverridden, isLost });
  if (hasFailed) return warnOfLoss();
  if (left.length === 0) return undefined;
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
