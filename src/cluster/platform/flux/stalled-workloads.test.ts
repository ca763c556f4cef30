import { EventEmitter, once } from "node:events";
import { expect, it } from "vitest";
import { StalledWorkloads } from "./stalled-workloads.ts";

const IMAGE = "registry.lan/tazlab/acme:v1";

/** A cluster with one pod that waits for this reason, and whose image could not be pulled this many times. */
function waiting(reason: string, message = "") {
  const cluster = { failures: 0, asked: new Set<string>() };
  const listItems = (path: string) => {
    cluster.asked.add(decodeURIComponent(path));
    if (path.includes("/events")) {
      const pull = {
        reason: "Failed",
        message: `Failed to pull image "${IMAGE}": EOF`,
        count: cluster.failures,
      };
      return [pull, { reason: "Failed", message: "Error: ErrImagePull", count: cluster.failures }];
    }
    if (!path.includes("/pods")) return [];
    const container = { name: "acme", image: IMAGE, state: { waiting: { reason, message } } };
    return [
      { metadata: { name: "acme-1", namespace: "certificates" }, status: { containerStatuses: [container] } },
    ];
  };
  const call = ({ path }: { readonly path: string }) =>
    Promise.resolve({ status: 200, body: { items: listItems(path) }, warnings: [] });
  return { cluster, stalls: new StalledWorkloads({ call }, new AbortController().signal, { now: 0 }) };
}

const stalled = expect.objectContaining({
  code: "platform/stalled",
  message: expect.stringContaining(`certificates/acme-1 cannot start ${IMAGE}`),
});

it("an image pull may fail once, and is reported when it fails again", async () => {
  const { cluster, stalls } = waiting("ImagePullBackOff");
  cluster.failures = 1;
  for (const now of [2_000, 9_000, 11_000, 30_000]) await stalls.assertProgress(now);
  cluster.failures = 2;
  await expect(stalls.assertProgress(32_000)).rejects.toEqual(stalled);
});

it("a problem that no retry can fix is reported after some seconds", async () => {
  const { stalls } = waiting("InvalidImageName");
  await stalls.assertProgress(2_000);
  await stalls.assertProgress(9_000);
  await expect(stalls.assertProgress(11_000)).rejects.toEqual(stalled);
});

it("a kubelet that has not read the Services yet is waited for", async () => {
  const message = "services have not yet been read at least once, cannot construct envvars";
  const { stalls } = waiting("CreateContainerConfigError", message);
  await stalls.assertProgress(2_000);
  await expect(stalls.assertProgress(30_000)).resolves.toBeUndefined();
});

it("Grafana's pod is excluded from the check for stalled workloads", async () => {
  const { cluster, stalls } = waiting("ContainerCreating");
  await stalls.assertProgress(2_000);
  expect([...cluster.asked].join("\n")).toContain("app.kubernetes.io/name!=grafana");
});

it("an unschedulable pod is reported with a hint once all nodes are ready", async () => {
  const condition = {
    type: "PodScheduled",
    status: "False",
    reason: "Unschedulable",
    message: "0/1 nodes are available: 1 Insufficient memory. preemption: not helpful for scheduling.",
  };
  const pod = { metadata: { name: "web-1", namespace: "site-blog" }, status: { conditions: [condition] } };
  const node = { status: { conditions: [{ type: "Ready", status: "True" }] } };
  const list = (path: string) => (path.endsWith("/nodes") ? [node] : []);
  const call = ({ path }: { readonly path: string }) =>
    Promise.resolve({
      status: 200,
      body: { items: path.includes("/pods") ? [pod] : list(path) },
      warnings: [],
    });
  const nodeEvents = new EventEmitter();
  const nodes = once(nodeEvents, "ready");
  const { signal } = new AbortController();
  const stalls = new StalledWorkloads({ call }, signal, { nodes, now: 0 });
  for (const now of [2_000, 90_000]) await stalls.assertProgress(now);
  nodeEvents.emit("ready");
  await nodes;
  for (const now of [100_000, 110_000]) await stalls.assertProgress(now);
  await expect(stalls.assertProgress(116_000)).rejects.toMatchObject({
    code: "platform/stalled",
    message: "Pod site-blog/web-1 cannot be scheduled: 0/1 nodes are available: 1 Insufficient memory",
    hint: "lower the resource requests, or add a worker: castle scale --workers N",
  });
});
