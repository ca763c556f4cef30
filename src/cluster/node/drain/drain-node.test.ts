import { expect, onTestFinished, test } from "vitest";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { labels } from "../../../manifests/platform/labels.ts";
import { drainNode } from "./drain-node.ts";
import { parseCastle } from "../../../../test/fixtures/proxmox-spec.ts";

const POD_LABELS = { storage: { "longhorn.io/component": "instance-manager" }, db: { app: "db" } };

/** Drains the only node. Each of its pods has a budget of the same name that refuses every eviction. */
async function drain({
  ignoredBudgets = ["shop/other"],
  budgetLabels = {},
  ready = "True",
  isOff = false,
  timeout = 60_000,
  status = {},
  nodes = "{}",
  healthyBudgets = new Set<string>(),
}) {
  const pods = new Map(Object.entries(POD_LABELS));
  const node = {
    metadata: { name: "worker-1" },
    spec: {},
    status: { conditions: [{ type: "Ready", status: ready }] },
  };
  const events: string[] = [];
  const stub = await StubApi.open((method, path) => {
    const last = path.replaceAll(/.*\/|\?.*/g, "");
    if (isOff && last === "pods") node.status.conditions = [{ type: "Ready", status: "Unknown" }];
    if (last === "eviction") return { status: 429, body: {} };
    if (method === "DELETE" && pods.delete(last)) events.push(last);
    const lists: Record<string, unknown> = {
      nodes: [node],
      pods: [...pods].map(([name, own]) => ({
        metadata: {
          name,
          namespace: "shop",
          labels: own,
          ...(isOff && { deletionTimestamp: "2026-01-01T00:00:00Z" }),
        },
        spec: { nodeName: "worker-1" },
      })),
      poddisruptionbudgets: Object.entries(POD_LABELS).map(([name, matchLabels]) => ({
        metadata: { name, namespace: "shop", labels: budgetLabels },
        spec: { selector: { matchLabels } },
        status: { currentHealthy: 1, desiredHealthy: 1, expectedPods: 1, ...status },
      })),
    };
    return { body: last in lists ? { items: lists[last] } : node };
  });
  onTestFinished(() => stub.close());
  const run = {
    castle: parseCastle(`castle: home\nhypervisor: lab\nnodes: ${nodes}`),
    ignoredBudgets,
    healthyBudgets,
    timeout,
    signal: new AbortController().signal,
    report: () => undefined,
  };
  await drainNode(run, stub.api, "worker-1");
  return events;
}

test("with overridden budgets, storage pods stop after the pods that may use them", async () => {
  expect(await drain({ ignoredBudgets: ["shop/storage", "shop/db"] })).toEqual(["db", "storage"]);
});

test.each([
  ["shop/db", ["shop/storage"]],
  ["shop/storage", ["shop/db", "shop/storage"]],
])("with an override of %s, the drain is still blocked by %j", async (budget, budgets) => {
  await expect(drain({ ignoredBudgets: [budget], timeout: 0 })).rejects.toMatchObject({
    code: "lifecycle/drain-blocked",
    details: { budgets },
  });
});

test("castle's own budgets do not block the only node that takes their pods", async () => {
  expect(await drain({ budgetLabels: labels("sites", "web") })).toEqual(["db", "storage"]);
});

test("a node that is not Ready is not drained", async () => {
  expect(await drain({ ready: "Unknown" })).toEqual([]);
});

test("the drain of a node that is off but still Ready ends when Kubernetes notices", async () => {
  expect(await drain({ isOff: true })).toEqual([]);
});

test("a budget whose pods were never ready does not block", async () => {
  expect(await drain({ status: { currentHealthy: 0 } })).toEqual(["db", "storage"]);
});

test("a budget blocks if its pods were ready before an earlier drain, or are not counted yet", async () => {
  const healthyBudgets = new Set<string>();
  await drain({ healthyBudgets, ignoredBudgets: ["shop/storage", "shop/db"] });
  const blocked = { details: { budgets: ["shop/db", "shop/storage"] } };
  await expect(drain({ healthyBudgets, status: { currentHealthy: 0 }, timeout: 0 })).rejects.toMatchObject(
    blocked,
  );
  await expect(drain({ status: { currentHealthy: 0, expectedPods: 0 }, timeout: 0 })).rejects.toMatchObject(
    blocked,
  );
});

test("no budget blocks the restart of a single node, and its storage stops last", async () => {
  const nodes = "{ controlPlanes: { count: 1, workloads: true }, workers: { count: 0 } }";
  expect(await drain({ nodes })).toEqual(["db", "storage"]);
});
