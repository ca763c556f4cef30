import { criticalFinding, type Finding } from "../../../manifests/read/finding.ts";
import { Nodes, PodDisruptionBudgets } from "../../../clients/kubernetes/model/core.ts";
import type { ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import { formatId, isTerminating, matchesSelector } from "../../../clients/kubernetes/model/meta.ts";
import { type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../clients/kubernetes/model/read.ts";
import { isMovable } from "../../../clients/kubernetes/node-removal.ts";
import { isStranded } from "./placement.ts";

export type Budget = ObjectOf<typeof PodDisruptionBudgets>;

interface Drains {
  /** Names of the nodes that are drained, one at a time. */
  readonly drained: ReadonlySet<string>;
  /** Whether a spare worker is added before. */
  readonly surge: boolean;
  /** NAMESPACE/NAME of the budgets that the user overrides. */
  readonly ignored: readonly string[];
  readonly signal: AbortSignal;
}

/**
 * castle's own budgets that a drain cannot satisfy, because no other node can run their pods.
 * `assertDrainable` assesses the others.
 */
export async function findBlockingBudgets(
  api: Api,
  { drained, surge, ignored, signal }: Drains,
): Promise<readonly Finding[]> {
  const { budgets, nodes, pods } = await readBudgets(api, signal);
  const stranded = pods.filter((pod) => !(surge && fitsSpare(pod)) && isStranded(pod, nodes));
  return budgets.flatMap((budget): Finding | [] => {
    const id = formatId(budget);
    if (!isOwn(budget) || ignored.includes(id)) return [];
    for (const node of drained) {
      const lost = stranded.filter((pod) => pod.spec.nodeName === node && covers(budget, pod));
      if (canLose(budget, lost)) continue;
      const { desiredHealthy, expectedPods } = budget.status;
      const remedy = lost.every(fitsSpare)
        ? "castle upgrade --surge adds a temporary worker"
        : "give another node the labels of the pods' nodeSelector";
      const message = `it requires ${desiredHealthy} of its ${expectedPods} pods, and no other node can run the ${lost.length} on ${node}`;
      const fix = `${remedy}; --ignore-budgets ${id} accepts the downtime`;
      return criticalFinding(`PodDisruptionBudget ${id}`, message, fix);
    }
    return [];
  });
}

/** A budget that covers pods of a node. */
export interface BudgetSummary {
  /** NAMESPACE/NAME, like the pods. */
  readonly id: string;
  readonly pods: readonly string[];
  readonly state: string;
  /** It belongs to a storage system, whose pods serve the volumes of other pods. */
  readonly isStorage: boolean;
}

export function summarizeBudget(budget: Budget, pods: readonly Pod[]): BudgetSummary {
  const { currentHealthy, desiredHealthy } = budget.status;
  return {
    id: formatId(budget),
    pods: pods.map(formatId),
    state: `${currentHealthy} healthy, ${desiredHealthy} required`,
    isStorage: isStorage(budget),
  };
}

export interface NodeBudget extends BudgetSummary {
  /** It belongs to castle's platform. */
  readonly isOwn: boolean;
  /** None of its pods is healthy, on any node. */
  readonly isDown: boolean;
  /** It is castle's own, and waiting does not help: no other node can run its pods, or none of them is healthy. */
  readonly isFutile: boolean;
}

/** NAMESPACE/NAME of the budgets that have a healthy pod. */
export async function listHealthyBudgets(api: Api, signal: AbortSignal): Promise<readonly string[]> {
  const budgets = await list(api, PodDisruptionBudgets, { signal });
  return budgets.filter(({ status }) => status.currentHealthy > 0).map(formatId);
}

/** The budgets of the pods that a drain has yet to evict. Storage comes last. */
export async function listNodeBudgets(
  api: Api,
  node: string,
  signal: AbortSignal,
): Promise<readonly NodeBudget[]> {
  const { budgets, nodes, pods } = await readBudgets(api, signal, node);
  return budgets
    .toSorted((one, other) => Number(isStorage(one)) - Number(isStorage(other)))
    .flatMap((budget) => {
      const covered = pods.filter((pod) => covers(budget, pod));
      if (covered.length === 0) return [];
      const { currentHealthy, expectedPods } = budget.status;
      return {
        ...summarizeBudget(budget, covered),
        isOwn: isOwn(budget),
        // A budget expects no pods until Kubernetes has counted them.
        isDown: currentHealthy === 0 && expectedPods > 0,
        isFutile: isOwn(budget) && (currentHealthy === 0 || covered.every((pod) => isStranded(pod, nodes))),
      };
    });
}

/** @param node whose pods are read; by default those of all nodes */
async function readBudgets(api: Api, signal: AbortSignal, node?: string) {
  const [budgets, nodes, pods] = await Promise.all([
    list(api, PodDisruptionBudgets, { signal }),
    list(api, Nodes, { signal }),
    list(api, Pods, { fieldSelector: node && `spec.nodeName=${node}`, signal }),
  ]);
  return { budgets, nodes, pods: pods.filter((pod) => isMovable(pod) && !isTerminating(pod)) };
}

export function isOwn({ metadata }: Budget): boolean {
  return metadata.labels["app.kubernetes.io/part-of"] === "castle";
}

/** Matches the labels by which Longhorn, Rook, OpenEBS and Piraeus select the pods that serve volumes. */
const STORAGE_LABEL =
  /^(?:longhorn\.io\/|topology-location-|rook_|openebs\.io\/)|=(?:rook-ceph-|piraeus-datastore$)/;

export function isStorage({ metadata, spec: { selector } }: Budget): boolean {
  const labels = [
    ...Object.entries(selector?.matchLabels ?? {}).map(([key, value]) => `${key}=${value}`),
    ...(selector?.matchExpressions ?? []).map(({ key, values }) => `${key}=${values.join()}`),
  ];
  return metadata.name.startsWith("rook-ceph-") || labels.some((label) => STORAGE_LABEL.test(label));
}

function canLose({ status: { expectedPods, desiredHealthy } }: Budget, lost: readonly Pod[]): boolean {
  return lost.length === 0 || expectedPods === 0 || expectedPods - lost.length >= desiredHealthy;
}

export function covers(
  { metadata, spec: { selector } }: Budget,
  { metadata: { namespace, labels } }: Pod,
): boolean {
  return selector !== undefined && namespace === metadata.namespace && matchesSelector(labels, selector);
}

/** Except for its name, the spare node's labels are unknown until it exists. */
function fitsSpare({ spec }: Pod): boolean {
  return !("kubernetes.io/hostname" in spec.nodeSelector);
}
