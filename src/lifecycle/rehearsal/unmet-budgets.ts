import { z } from "zod";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { readResource, unexpectedResponseError } from "../../kubernetes/read-resource.ts";
import type { Workload } from "./workloads.ts";

const budgetsShape = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string(), namespace: z.string() }),
      status: z.object({ currentHealthy: z.number(), expectedPods: z.number() }),
    }),
  ),
});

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
  const troubled = [...workloads.values()].filter(({ trouble }) => trouble !== undefined);
  const { items } = await readResource(twin, {
    path: "/apis/policy/v1/poddisruptionbudgets",
    shape: budgetsShape,
    signal,
  });
  // The status may lag behind pods that have just become ready.
  const unmet = items.filter(
    ({ metadata, status }) =>
      status.currentHealthy < status.expectedPods &&
      troubled.some(({ namespace }) => namespace === metadata.namespace),
  );
  return Promise.all(
    unmet.map(async ({ metadata: { name, namespace } }) => {
      const path = `/apis/policy/v1/namespaces/${namespace}/poddisruptionbudgets/${name}`;
      const answer = await twin.call({ method: "DELETE", path, signal });
      if (answer.status >= 300 && answer.status !== 404) throw unexpectedResponseError(path, answer);
      return `PodDisruptionBudget ${namespace}/${name}: not all of its pods are running`;
    }),
  );
}
