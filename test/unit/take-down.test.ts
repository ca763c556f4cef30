import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { CastleRun } from "../../src/cluster/infrastructure/castle-run.ts";
import type { DrainingRun } from "../../src/cluster/node/drain/draining-run.ts";
import { waitForRecovery } from "../../src/cluster/node/drain/recovery.ts";
import { withClusterAccess } from "../../src/cluster/infrastructure/cluster-access.ts";
import { readLedger } from "../../src/cluster/infrastructure/ledger/ledger.ts";
import { startMaintenance } from "../../src/features/maintenance/host-maintenance.ts";
import { planReboot, rebootNodes } from "../../src/features/maintenance/reboot.ts";
import { loadBaseline } from "../../src/features/maintenance/stored-baseline.ts";
import { removeNode } from "../../src/features/nodes/remove-node.ts";
import { getNode } from "../../src/features/nodes/replace.ts";
import { scaleCastle } from "../../src/features/nodes/scale.ts";
import { restartNode } from "../../src/features/upgrade/restart-node.ts";
import { labels } from "../../src/manifests/platform/labels.ts";
import { known } from "../../src/spec/known.ts";
import { reboot } from "../../src/clients/talos/upgrade.ts";
import { drainableClusters } from "../fixtures/drainable-cluster.ts";

const open = drainableClusters();
type Objects = Awaited<ReturnType<typeof open>>["objects"];
const [NODE, OTHER] = ["fortress-worker-3", "fortress-worker-4"];
const metadata = { namespace: "shop", name: "data" };

function remove(run: DrainingRun) {
  return withClusterAccess(run, (access) =>
    removeNode(run, access, getNode(run, NODE), { verb: "replace", node: NODE }),
  );
}

async function skip(): Promise<void> {}

function restart(run: CastleRun, meanwhile: () => unknown = skip) {
  const node = getNode(run, NODE);
  return withClusterAccess(run, ({ clients }) =>
    restartNode({ run, clients, powerCycle: skip }, node, {
      to: undefined,
      assertAllowed: skip,
      begin: async () => {
        await reboot(await clients.trusted(node));
        meanwhile();
      },
    }),
  );
}

function setCeph({ lists }: Objects, checks: readonly string[], lastChecked?: Date): void {
  const details = Object.fromEntries(
    checks.map((code) => [code, { severity: "HEALTH_WARN", message: code }]),
  );
  const health = checks.length === 0 ? "HEALTH_OK" : "HEALTH_WARN";
  lists["cephclusters"] = [{ metadata, status: { ceph: { health, details, lastChecked } } }];
}

function setLonghorn({ lists }: Objects, healthy: number, readyDisks = healthy): void {
  const status = { state: "attached", robustness: healthy === 3 ? "healthy" : "degraded" };
  lists["volumes"] = [{ metadata, spec: { numberOfReplicas: 3 }, status }];
  lists["replicas"] = Array.from({ length: healthy }, (_, disk) => ({
    spec: { volumeName: "data", nodeID: NODE, diskID: `${disk}`, healthyAt: "2026-01-01T00:00:00Z" },
  }));
  const disks = [0, 1, 2].map((disk) => [
    disk,
    { diskUUID: `${disk}`, conditions: [{ type: "Ready", status: disk < readyDisks ? "True" : "False" }] },
  ]);
  lists["nodes.longhorn.io"] = [
    { metadata: { name: NODE }, status: { diskStatus: Object.fromEntries(disks) } },
  ];
}

const SYSTEMS: Record<string, (objects: Objects, isWell: boolean) => unknown> = {
  "StatefulSet shop/data: 0 of 1 pods": ({ pods }, isReady) => pods.set("data", { node: OTHER, isReady }),
  "CephCluster shop/data: HEALTH_WARN (OSD_DOWN)": (objects, isWell) =>
    setCeph(objects, isWell ? [] : ["OSD_DOWN"]),
  "HEALTH_WARN (RECENT_CRASH; PG_DEGRADED)": (objects, isWell) =>
    setCeph(objects, ["RECENT_CRASH", ...(isWell ? [] : ["PG_DEGRADED"])]),
  "Longhorn volume data: degraded, with 2 of 3": (objects, isWell) => setLonghorn(objects, isWell ? 3 : 2),
  "Longhorn volume data: degraded, with 1 of 3": (objects, isWell) => setLonghorn(objects, isWell ? 2 : 1),
  "Cluster shop/data: 0 of 1 PostgreSQL instances": ({ lists, pods }, isWell) => {
    pods.set("data", { node: OTHER, kind: "Cluster" });
    lists["clusters"] = [{ metadata, spec: { instances: 1 }, status: { readyInstances: Number(isWell) } }];
  },
};

describe("a restart", () => {
  it.each(Object.entries(SYSTEMS))("fails with %s, unless it was so before", async (text, set) => {
    const { run, objects } = await open();
    set(objects, true);
    await expect(restart({ ...run, timeout: 0 }, () => set(objects, false))).rejects.toMatchObject({
      code: "lifecycle/upgrade-failed",
      message: expect.stringContaining(text),
    });
    expect(objects.nodes.get(NODE)?.isCordoned).toBe(false);
    await expect(restart({ ...run, timeout: 0 })).resolves.toBeUndefined();
  });

  it("waits for an OSD, and then for a status of Ceph that is newer than the restart", async () => {
    const { run, objects } = await open();
    const startOsd = () => objects.pods.set("osd", { node: NODE, labels: { app: "rook-ceph-osd" } });
    startOsd();
    setCeph(objects, [], new Date());
    const waits: string[] = [];
    const report: CastleRun["report"] = (event) => {
      if (event.type !== "progress") return;
      if (waits.push(event.message) === 1) startOsd();
      else setCeph(objects, [], new Date());
    };
    await restart({ ...run, report });
    expect(waits).toEqual([
      expect.stringContaining("shop/osd: 0 of 1"),
      "CephCluster shop/data: Rook has not checked its health again yet",
    ]);
  });

  it("does not count a Longhorn replica whose disk has not come back", async () => {
    const { run, objects } = await open();
    setLonghorn(objects, 2);
    await expect(restart({ ...run, timeout: 0 }, () => setLonghorn(objects, 2, 1))).rejects.toThrow(
      "degraded, with 1 of 3",
    );
  });

  it("does not begin while Longhorn copies a volume from the node", async () => {
    const { run, objects } = await open();
    setLonghorn(objects, 2);
    objects.lists["replicas"]?.push({
      spec: { volumeName: "data", nodeID: OTHER },
      status: { currentState: "running" },
    });
    await expect(restart({ ...run, timeout: 0 })).rejects.toMatchObject({
      code: "lifecycle/storage-at-risk",
    });
    expect(objects.changes).toEqual([]);
  });

  it("does not wait for a pod that was ready between two crashes", async () => {
    const { run, objects } = await open();
    const lastState = { terminated: { reason: "Error", startedAt: new Date() } };
    objects.pods.set("db", { node: NODE, status: { containerStatuses: [{ restartCount: 9, lastState }] } });
    await expect(restart(run)).resolves.toBeUndefined();
  });

  it("does not wait for the pods of a node that the user has cordoned", async () => {
    const { run, objects, warnings } = await open();
    known(objects.nodes.get(NODE)).isCordoned = true;
    objects.pods.set("db", { node: NODE });
    await restart(run);
    expect(warnings).toEqual([expect.stringMatching(/^Not waiting .*shop\/db/)]);
  });

  it.each([
    ["missing", "castle up"],
    ["stopped", "castle start"],
  ] as const)("is not planned for a %s machine of a cluster that is down", async (power, hint) => {
    const { run, machines } = await open();
    machines.power = power;
    // Only the worker's own address still leads to a server.
    const { address } = getNode(run, NODE);
    const reach = (to: string, port: number) => run.infrastructure.reach(to === address ? to : "", port);
    await expect(
      planReboot({ ...run, infrastructure: { ...run.infrastructure, reach } }, [NODE]),
    ).rejects.toMatchObject({ code: "lifecycle/not-started", hint: expect.stringContaining(hint) });
  });

  it("by castle reboot waits for upgrade.checks before the next node", async () => {
    const { run, machines } = await open();
    const file = join(run.home.folder, "healthy");
    await writeFile(file, "");
    machines.onRestart = () => rm(file, { force: true });
    const castle = { ...run.castle, upgrade: { checks: [{ command: `test -f ${file}` }] } };
    const ended = new AbortController();
    const report: CastleRun["report"] = (event) => {
      if (event.type === "progress" && event.message.startsWith("upgrade.checks[0]")) ended.abort();
    };
    const nodes = [getNode(run, NODE), getNode(run, OTHER)];
    await expect(rebootNodes({ ...run, castle, report, signal: ended.signal }, nodes)).rejects.toMatchObject({
      code: "command/interrupted",
    });
    expect(machines.calls).toEqual([`restart ${NODE}`]);
  });
});

describe("a removal", () => {
  it.each([
    ["db", { app: "db" }, true],
    ["rook-ceph-osd", { app: "rook-ceph-osd" }, false],
    ["rook-ceph-osd-host-a", { "topology-location-host": "a" }, false],
    ["instance-manager-1", { "longhorn.io/component": "instance-manager" }, false],
  ])(
    "that the budget %s blocks leaves the node in service, and no marker",
    async (name, selector, isOffered) => {
      const { run, objects, machines } = await open();
      objects.pods.set(name, { node: NODE, isHeld: true, labels: selector });
      objects.addBudget(name, selector);
      await expect(remove({ ...run, timeout: 0 })).rejects.toMatchObject({
        code: "lifecycle/drain-blocked",
        hint: expect.toSatisfy((hint: string) => /--ignore-budgets|delete/.test(hint) === isOffered),
      });
      expect(objects.nodes.get(NODE)).toEqual({ isReady: true, isCordoned: false, annotations: {} });
      expect([machines.calls, (await readLedger(run.home)).unfinished]).toEqual([[], undefined]);
    },
  );

  it.each(["ignored", "castle's own", "on a machine that is off", "on a node that is not Ready"])(
    "passes a budget that is %s",
    async (reason) => {
      const { run, objects, machines } = await open();
      objects.pods.set("db", { node: NODE, isHeld: true });
      objects.addBudget(
        "db",
        { app: "db" },
        { metadata: { labels: reason === "castle's own" ? labels("sites", "web") : {} } },
      );
      if (reason.endsWith("off")) machines.power = "stopped";
      known(objects.nodes.get(NODE)).isReady = !reason.endsWith("Ready");
      await remove({ ...run, ignoredBudgets: reason === "ignored" ? ["shop/db"] : [] });
      expect(machines.calls).toEqual([`delete ${NODE}`]);
    },
  );

  it("is followed by a wait for moved pods, but not for those without a node or their volume", async () => {
    const { run, api, objects, warnings } = await open();
    const spec = { volumes: [{ persistentVolumeClaim: { claimName: "data" } }] };
    const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [NODE] }];
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
    objects.lists["persistentvolumes"] = [
      { spec: { claimRef: metadata, nodeAffinity }, status: { phase: "Bound" } },
    ];
    objects.pods.set("local", { node: NODE, spec }).set("large", { node: NODE }).set("web", { node: NODE });
    const baseline = await remove(run);
    objects.pods.set("local", { node: NODE, isReady: false }).set("web", { node: OTHER, isReady: false });
    const wait = () => waitForRecovery({ ...run, timeout: 0 }, api, baseline, "lifecycle/timed-out");
    await expect(wait()).rejects.toThrow(/0 s: StatefulSet shop\/web: 0 of 1 pods ready$/);
    objects.pods.set("web", { node: OTHER });
    await wait();
    expect(warnings.at(-1)).toMatch(/^Not waiting .*shop\/local.*shop\/large/);
  });

  it("leaves no marker if a scale is blocked at its second node", async () => {
    const { run, source, objects, machines } = await open();
    objects.pods.set("db", { node: NODE, isHeld: true });
    objects.addBudget("db", { app: "db" });
    const edit = {
      ...source,
      before: source.text,
      castle: { ...run.castle, nodes: run.castle.nodes.slice(0, -2) },
    };
    await expect(scaleCastle({ ...run, timeout: 0 }, edit)).rejects.toMatchObject({
      code: "lifecycle/drain-blocked",
    });
    const { unfinished, missing } = await readLedger(run.home);
    expect([machines.calls, unfinished, missing]).toEqual([[`delete ${OTHER}`], undefined, [OTHER]]);
  });
});

it("a maintenance stores what was ready before its first start", async () => {
  const { run, api, objects } = await open();
  objects.pods.set("db", { node: NODE });
  const nodes = [getNode(run, NODE), getNode(run, OTHER)];
  for (const isInMaintenance of [false, true])
    await startMaintenance(run, { host: "pve2", nodes, isInMaintenance });
  expect(nodes.map(({ name }) => objects.nodes.get(name)?.isCordoned)).toEqual([true, true]);
  expect(await loadBaseline(api, nodes, run.signal)).toMatchObject({
    items: [{ id: "StatefulSet shop/db", ready: 1 }],
  });
});
