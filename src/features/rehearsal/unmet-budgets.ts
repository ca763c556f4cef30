import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { PodDisruptionBudgets } from "../../clients/kubernetes/model/core.ts";
import { formatId } from "../../clients/kubernetes/model/meta.ts";
import { list, remove } from "../../clients/kubernetes/model/read.ts";
import type { Workload } from "./workloads.ts";

/**
 * Deletes the disruption budgets of workloads that do not run on a twin because an image or an external service is
 * missing. They would keep its nodes from being drained, which says nothing about the cluster.
 * @param twin the API of the twin, never that of the cluster
 * @returns what remains untested as a result, with the reason
 */
export async function dropUnmetBudgets(
  twin: KubernetesApi,
  workloads: ReadonlyMap<string, Workload>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const notReady = [...workloads.values()].filter(({ notReadyReason }) => notReadyReason !== undefined);
  const budgets = await list(twin, PodDisruptionBudgets, { signal });
  // The status may lag behind pods that have just become ready.
  const unmet = budgets.filter(
    ({ metadata, status }) =>
      status.currentHealthy < status.expectedPods &&
      notReady.some(({ namespace }) => namespace === metadata.namespace),
  );
  return Promise.all(
    unmet.map(async (budget) => {
      await remove(twin, PodDisruptionBudgets, { ...budget.metadata, signal });
      return `PodDisruptionBudget ${formatId(budget)}: not all of its pods are running`;
    }),
  );
}
