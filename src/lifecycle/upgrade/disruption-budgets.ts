import { z } from "zod";
import type { Finding } from "../../doctor/finding.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { isMovable, podsShape } from "../../kubernetes/node-removal.ts";
import { readResource } from "../../kubernetes/read-resource.ts";

const labelsShape = z.record(z.string(), z.string()).default({});
const budgetShape = z.object({
  metadata: z.object({ name: z.string(), namespace: z.string() }),
  spec: z
    .object({
      selector: z
        .object({
          matchLabels: labelsShape,
          matchExpressions: z
            .array(
              z.object({ key: z.string(), operator: z.string(), values: z.array(z.string()).default([]) }),
            )
            .default([]),
        })
        .optional(),
    })
    .default({}),
  status: z.object({ desiredHealthy: z.number(), expectedPods: z.number() }).optional(),
});
const taintShape = z.object({
  key: z.string().default(""),
  value: z.string().default(""),
  effect: z.string().default(""),
});
const nodeShape = z.object({
  metadata: z.object({ name: z.string(), labels: labelsShape }),
  spec: z.object({ taints: z.array(taintShape).default([]) }).prefault({}),
});
const { element: movableShape } = podsShape.shape.items;
const podShape = movableShape.extend({
  metadata: movableShape.shape.metadata.extend({ labels: labelsShape }),
  spec: z
    .object({
      nodeName: z.string().optional(),
      nodeSelector: labelsShape,
      tolerations: z.array(taintShape.extend({ operator: z.string().default("Equal") })).default([]),
    })
    .prefault({}),
});
type Budget = z.infer<typeof budgetShape>;
type Node = z.infer<typeof nodeShape>;
type Pod = z.infer<typeof podShape>;

interface Drains {
  /** Names of the nodes that are drained, one at a time. */
  readonly drained: ReadonlySet<string>;
  /** Whether a spare worker is added before. */
  readonly surge: boolean;
  readonly signal: AbortSignal;
}

/**
 * The budgets that would hold up a drain forever: those that allow no eviction even while all of their pods are healthy,
 * and those that wait for pods which no other node takes. A budget without pods holds nobody up.
 */
export async function findBlockingBudgets(
  api: Pick<KubernetesApi, "call">,
  { drained, surge, signal }: Drains,
): Promise<readonly Finding[]> {
  const list = async <T>(path: string, item: z.ZodType<T>) =>
    (await readResource(api, { path, shape: z.object({ items: z.array(item) }), signal })).items;
  const [budgets, nodes, pods] = await Promise.all([
    list("/apis/policy/v1/poddisruptionbudgets", budgetShape),
    list("/api/v1/nodes", nodeShape),
    list("/api/v1/pods", podShape),
  ]);
  const stranded = pods.filter(
    (pod) =>
      isMovable(pod) &&
      !(surge && fitsSpare(pod)) &&
      !nodes.some((node) => node.metadata.name !== pod.spec.nodeName && fits(pod, node)),
  );
  return budgets.flatMap((budget): readonly Finding[] => {
    const { name, namespace } = budget.metadata;
    const problem = explainBlock(budget, stranded, drained);
    if (problem === undefined) return [];
    return [{ severity: "critical", object: `PodDisruptionBudget ${namespace}/${name}`, ...problem }];
  });
}

function explainBlock(budget: Budget, stranded: readonly Pod[], drained: ReadonlySet<string>) {
  const { expectedPods = 0, desiredHealthy = 0 } = budget.status ?? {};
  if (expectedPods === 0 || desiredHealthy === 0) return undefined;
  if (desiredHealthy >= expectedPods) {
    return {
      message: "it never allows one of its pods to be evicted, so no node with such a pod can be drained",
      fix: "allow one unavailable pod, or run one more replica",
    };
  }
  for (const node of drained) {
    const lost = stranded.filter((pod) => pod.spec.nodeName === node && covers(budget, pod));
    if (expectedPods - lost.length >= desiredHealthy) continue;
    return {
      message: `it wants ${desiredHealthy} of its ${expectedPods} pods to run, and no other node takes the ${lost.length} on ${node}, which so cannot be drained`,
      fix: lost.every(fitsSpare)
        ? "castle upgrade --surge adds a worker for the time of the upgrade"
        : "give another node the labels of the pods' nodeSelector, or allow more unavailable pods",
    };
  }
  return undefined;
}

function covers({ metadata, spec: { selector } }: Budget, { metadata: { namespace, labels } }: Pod): boolean {
  if (selector === undefined || namespace !== metadata.namespace) return false;
  return (
    hasLabels(labels, selector.matchLabels) &&
    selector.matchExpressions.every(({ key, operator, values }) => {
      if (operator === "Exists" || operator === "DoesNotExist")
        return key in labels === (operator === "Exists");
      return values.some((value) => labels[key] === value) === (operator === "In");
    })
  );
}

/** Kubernetes' own taints tell a node's state at the moment, such as a drain that was interrupted. */
const PASSING_TAINT = /^node\.kubernetes\.io\//;

/** By taints and nodeSelector alone: what else the scheduler weighs, a rehearsal finds. */
function fits({ spec: { nodeSelector, tolerations } }: Pod, { metadata, spec }: Node): boolean {
  const barring = spec.taints.filter(
    ({ key, effect }) => effect !== "PreferNoSchedule" && !PASSING_TAINT.test(key),
  );
  return (
    hasLabels(metadata.labels, nodeSelector) &&
    barring.every((taint) =>
      tolerations.some(
        ({ key, operator, value, effect }) =>
          ["", taint.key].includes(key) &&
          ["", taint.effect].includes(effect) &&
          (operator !== "Equal" || value === taint.value),
      ),
    )
  );
}

/** Its labels are not known before it is there, but for its name. */
function fitsSpare({ spec }: Pod): boolean {
  return !("kubernetes.io/hostname" in spec.nodeSelector);
}

function hasLabels(
  labels: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>>,
): boolean {
  return Object.entries(wanted).every(([key, value]) => labels[key] === value);
}
