import { expect, it } from "vitest";
import { drainableClusters } from "../../../../test/fixtures/drainable-cluster.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { labels } from "../../../manifests/platform/labels.ts";
import { known } from "../../../spec/known.ts";
import { assertDrainable } from "./drain-guard.ts";

const open = drainableClusters();
type Cluster = Awaited<ReturnType<typeof open>>;
const [NODE, OTHER] = ["fortress-worker-1", "fortress-worker-2"];

async function judge(
  { run, objects }: Cluster,
  scope: Parameters<typeof assertDrainable>[2] = {},
): Promise<string> {
  const nodes = run.castle.nodes.filter(({ name }) => (scope.leaving ?? [NODE]).includes(name));
  const verdict = await assertDrainable(run, nodes, scope).then(
    () => "allowed",
    (error: unknown) => (isFailure(error) ? `${error.code} ${error.message}` : String(error)),
  );
  expect(objects.changes).toEqual([]);
  return verdict;
}

const OPERATOR = { metadata: { ownerReferences: [{ kind: "Cluster", name: "db" }] } };
const POSTGRES = { kind: "Cluster", labels: { app: "db", "cnpg.io/cluster": "db" } };
const PAIR = { status: { expectedPods: 2, currentHealthy: 2 } };
const PINNED = { labels: { app: "db" }, spec: { nodeSelector: { "kubernetes.io/hostname": NODE } } };

it.each([
  ["that needs its only pod", "drain-blocked", {}, [{}]],
  ["of a PostgreSQL without a replica", "drain-blocked", OPERATOR, [POSTGRES]],
  ["whose pods all need this node", "drain-blocked", PAIR, [PINNED, PINNED]],
  ["whose pods can move one by one", "allowed", PAIR, [{}, {}]],
  [
    "of a primary that can switch",
    "allowed",
    OPERATOR,
    [POSTGRES, { kind: "Cluster", labels: {}, node: OTHER }],
  ],
  ["that an operator may release", "allowed", OPERATOR, [{}]],
  ["of a broken workload", "allowed", { status: { currentHealthy: 0 } }, [{ isReady: false }]],
  ["of castle's platform", "allowed", { metadata: { labels: labels("sites", "web") } }, [{}]],
])("a budget %s: %s", async (_, verdict, budget, pods) => {
  const cluster = await open();
  cluster.objects.addBudget("db", { app: "db" }, budget);
  for (const [index, pod] of pods.entries())
    cluster.objects.pods.set(`db-${index}`, { node: NODE, owner: "db", labels: { app: "db" }, ...pod });
  expect(await judge(cluster)).toContain(verdict);
  expect(await judge({ ...cluster, run: { ...cluster.run, ignoredBudgets: ["shop/db"] } })).toBe("allowed");
  cluster.machines.power = "stopped";
  expect(await judge(cluster)).toBe("allowed");
});

it.each([
  ["allowed", {}],
  ["it reports HEALTH_WARN", { health: "HEALTH_WARN" }],
  ["it reports no health status", { health: "" }],
  ["needs 3 failure domains of the type host, and 2 would remain", { hosts: 3 }],
  ["allowed", { hosts: 3, returning: [NODE] }],
  ["needs 4 failure domains", { spec: { erasureCoded: { dataChunks: 2, codingChunks: 2 } } }],
  ["data that no other node has", { spec: { replicated: { size: 1 } }, returning: [NODE] }],
  ["before the next leaves", { spec: { replicated: { size: 2 } }, leaving: [NODE, OTHER] }],
])("the removal of a running OSD node: %s (%j)", async (verdict, change) => {
  const usual = { hosts: 4, health: "HEALTH_OK", spec: { replicated: { size: 3 } }, leaving: [NODE] };
  const { hosts, health, spec, ...scope } = { ...usual, ...change };
  const cluster = await open();
  const { pods, lists, nodes } = cluster.objects;
  const metadata = { namespace: "shop", name: "ceph" };
  for (let host = 1; host <= hosts; host++)
    pods.set(`osd-${host}`, { node: `fortress-worker-${host}`, labels: { app: "rook-ceph-osd" } });
  lists["cephclusters"] = [{ metadata, status: { ceph: { health } } }];
  lists["cephblockpools"] = [{ metadata, spec }];
  expect(await judge(cluster, scope)).toContain(verdict);
  expect(await judge(cluster), "a restart").toBe("allowed");
  known(nodes.get(NODE)).isReady = false;
  expect(await judge(cluster, { leaving: [NODE] }), "a dead node").toBe("allowed");
});

it("without an answer from the API, a node may restart but not leave", async () => {
  const cluster = await open();
  delete cluster.objects.lists["poddisruptionbudgets"];
  expect(await judge(cluster)).toBe("allowed");
  expect(await judge({ ...cluster, run: { ...cluster.run, timeout: 0 } }, { leaving: [NODE] })).toContain(
    "kubernetes/unreachable",
  );
});
