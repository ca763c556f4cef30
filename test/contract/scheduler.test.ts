import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from "vitest";
import { Deployments } from "../../src/clients/kubernetes/model/workload.ts";
import {
  findFinalRefusals,
  findRefusal,
  SCHEDULER_RETRY_MS,
} from "../../src/clients/kubernetes/unschedulable.ts";
import { StalledWorkloads } from "../../src/cluster/platform/flux/stalled-workloads.ts";
import { rolloutError, SchedulingWatcher } from "../../src/features/publish/delivery/rollout-finding.ts";
import { listPods } from "../../src/features/publish/delivery/workload.ts";
import { type ApiServer, openApiServer } from "../fixtures/api-server.ts";
import { useManualClock } from "../fixtures/manual-clock.ts";
import { canRunLab } from "../fixtures/parts.ts";

const { signal } = new AbortController();
const NODE = "/api/v1/nodes/worker";
const PODS = "/api/v1/namespaces/default/pods";
const EVENTS = "/api/v1/namespaces/default/events";
const containers = [{ name: "web", image: "web", resources: { requests: { cpu: "1" } } }];
const site = Deployments.shape.parse({
  metadata: { name: "web", namespace: "default", uid: "1" },
  spec: { selector: { matchLabels: { app: "web" } }, template: { spec: { containers } } },
});
const ready = (status: string) => ({ status: { conditions: [{ type: "Ready", status }] } });

describe.skipIf(!canRunLab)("a pod that the real scheduler refuses", () => {
  let server: ApiServer;
  beforeAll(async () => {
    server = await openApiServer({ scheduler: true });
  });
  afterAll(() => server.close());

  async function send(method: "POST" | "PATCH" | "DELETE", path: string, body: object = {}) {
    const type = method === "PATCH" ? ({ contentType: "application/merge-patch+json" } as const) : {};
    const answer = await server.api.call({ method, path, body, ...type });
    if (answer.status >= 300) throw new Error(JSON.stringify(answer.body));
  }
  const place = (metadata: object) =>
    send("POST", PODS, { metadata, spec: { containers, nodeName: "worker" } });
  const readPods = () => listPods(server.api, site, signal);
  const readRefusal = async () => findRefusal((await readPods())[0]?.status.conditions ?? [])?.message;
  const findFinal = async () => findFinalRefusals(server.api, await readPods(), signal);

  beforeEach(async () => {
    const status = { ...ready("True").status, capacity: { cpu: "1", memory: "1Gi", pods: "10" } };
    await send("POST", "/api/v1/nodes", { metadata: { name: "worker" }, status });
    await send("PATCH", NODE, { spec: { taints: [] } });
    await place({ name: "old", generateName: "web-aaa-" });
    await send("PATCH", `${PODS}/old/status`, ready("True"));
    await send("POST", PODS, {
      metadata: { name: "new", labels: { app: "web", "app.kubernetes.io/part-of": "castle" } },
      spec: { containers },
    });
    await vi.waitUntil(async () => (await readRefusal())?.includes("Insufficient cpu"), { timeout: 60_000 });
  });
  afterEach(async () => {
    for (const path of [PODS, EVENTS, NODE]) await send("DELETE", path, { gracePeriodSeconds: 0 });
  });

  it("fails a rollout after the scheduler had time for another attempt", async () => {
    const advance = useManualClock();
    const watcher = new SchedulingWatcher();
    const check = async () => {
      advance(SCHEDULER_RETRY_MS);
      const fault = await watcher.diagnose(server.api, await readPods(), signal);
      return fault && rolloutError(server.api, site, fault, signal);
    };
    expect(await check()).toBeUndefined();
    for (const unschedulable of [true, false]) {
      await send("PATCH", NODE, { spec: { unschedulable } });
      expect(await check()).toBeUndefined();
    }
    expect(await check()).toMatchObject({
      code: "publish/rollout",
      message: expect.stringMatching(/Pod default\/new: Unschedulable: .*Insufficient cpu/),
      hint: expect.stringContaining("castle scale"),
    });
  });

  it("fails the wait for the platform, but not while a node is cordoned", async () => {
    const stalls = new StalledWorkloads(server.api, signal, { now: 0 });
    await send("PATCH", NODE, { spec: { unschedulable: true } });
    for (const now of [2_000, 90_000]) await stalls.assertProgress(now);
    await send("PATCH", NODE, { spec: { unschedulable: false } });
    await stalls.assertProgress(100_000);
    await expect(stalls.assertProgress(100_000 + SCHEDULER_RETRY_MS)).rejects.toThrow(
      "Pod default/new cannot be scheduled",
    );
  });

  const joining = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" };
  const job = { apiVersion: "batch/v1", kind: "Job", name: "job", uid: "1" };
  const involvedObject = { kind: "Pod", namespace: "default", name: "new" };
  it.each([
    ["a node is joining", () => send("PATCH", NODE, { spec: { taints: [joining] } })],
    ["a node is not Ready", () => send("PATCH", `${NODE}/status`, ready("Unknown"))],
    ["a node is cordoned", () => send("PATCH", NODE, { spec: { unschedulable: true } })],
    ["an old pod's successor starts", () => place({ generateName: "web-bbb-" })],
    ["a Job runs", () => place({ name: "job", ownerReferences: [job] })],
    [
      "an autoscaler adds a node",
      () => send("POST", EVENTS, { metadata: { name: "e" }, involvedObject, reason: "TriggeredScaleUp" }),
    ],
  ])("may still get a node while %s", async (_, change) => {
    expect(await findFinal()).toHaveLength(1);
    await change();
    expect(await findFinal()).toEqual([]);
  });

  it("is scheduled once an old pod has terminated", async () => {
    await send("DELETE", `${PODS}/old`);
    expect(await readRefusal()).toBeDefined();
    expect(await findFinal()).toEqual([]);
    await send("DELETE", `${PODS}/old`, { gracePeriodSeconds: 0 });
    await expect.poll(readPods, { timeout: 60_000 }).toMatchObject([{ spec: { nodeName: "worker" } }]);
  });
});
