import { expect, test } from "vitest";
import { labels as ownLabels } from "../../../manifests/platform/labels.ts";
import { findBlockingBudgets } from "./disruption-budgets.ts";

const PLANE = "node-role.kubernetes.io/control-plane";
const HOSTNAME = "kubernetes.io/hostname";
const node = (name: string, ...keys: string[]) => ({
  metadata: { name, labels: { [HOSTNAME]: name } },
  spec: { taints: keys.map((key) => ({ key, effect: "NoSchedule" })) },
});

/** Two pods on the only worker, of which one has to run. */
const usual = {
  status: { expectedPods: 2, desiredHealthy: 1 },
  selector: { matchLabels: { app: "web" } },
  namespace: "blog",
  spec: {},
  others: [],
  drained: ["cp-1", "worker-1"],
  surge: false,
  labels: ownLabels("sites", "web"),
  ignored: [],
};

function find(changes: object) {
  const { status, selector, namespace, spec, others, drained, surge, labels, ignored } = {
    ...usual,
    ...changes,
  };
  const lists: Record<string, unknown> = {
    poddisruptionbudgets: [
      { metadata: { name: "web", namespace: "blog", labels }, spec: { selector }, status },
    ],
    nodes: [node("cp-1", PLANE), node("worker-1"), ...others],
    pods: ["a", "b"].map((name) => ({
      metadata: { name, namespace, labels: { app: "web" } },
      spec: { nodeName: "worker-1", ...spec },
    })),
  };
  return findBlockingBudgets(
    {
      call: async ({ path }) => ({
        status: 200,
        warnings: [],
        body: { items: lists[path.replace(/.*\//, "")] },
      }),
    },
    { drained: new Set(drained), surge, ignored, signal: new AbortController().signal },
  );
}

const expression = (operator: string, ...values: string[]) => ({
  selector: { matchExpressions: [{ key: "app", operator, values }] },
});

test.each([
  ["has its pods on the only worker", {}, "--surge"],
  ["selects its pods by label value", expression("In", "web"), "--surge"],
  ["selects its pods by label key", expression("Exists"), "--surge"],
  ["has no other worker than a tainted one", { others: [node("worker-2", "gpu")] }, "--surge"],
  [
    "has its pods bound to their node",
    { spec: { nodeSelector: { [HOSTNAME]: "worker-1" } }, others: [node("worker-2")], surge: true },
    "nodeSelector",
  ],
])("a budget that %s blocks the drain", async (_, changes, fix) => {
  expect(await find(changes)).toMatchObject([
    { object: "PodDisruptionBudget blog/web", fix: expect.stringContaining(fix) },
  ]);
});

test.each([
  ["there is a second worker", { others: [node("worker-2")] }],
  [
    "the second worker is cordoned just now",
    { others: [node("worker-2", "node.kubernetes.io/unschedulable")] },
  ],
  ["the user overrides it", { ignored: ["blog/web"] }],
  ["an operator may release it", { labels: {}, status: { expectedPods: 2, desiredHealthy: 2 } }],
  ["a spare worker is added", { surge: true }],
  ["its pods may run on control planes", { spec: { tolerations: [{ key: PLANE, effect: "NoSchedule" }] } }],
  ["its pods may run anywhere", { spec: { tolerations: [{ operator: "Exists" }] } }],
  ["the worker is upgraded already", { drained: ["cp-1"] }],
  ["the pods are of another namespace", { namespace: "shop" }],
  ["it leaves the pods out by value", expression("NotIn", "web")],
  ["it leaves the pods out by key", expression("DoesNotExist")],
  ["it allows the eviction of all its pods", { status: { expectedPods: 2, desiredHealthy: 0 } }],
  ["it has no pods", { status: { expectedPods: 0, desiredHealthy: 1 } }],
  ["it has no status yet", { status: undefined }],
])("a budget does not block the drain if %s", async (_, changes) => {
  expect(await find(changes)).toEqual([]);
});
