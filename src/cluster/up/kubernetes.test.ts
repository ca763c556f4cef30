import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { fakeCastles, respondWith } from "../../../test/fixtures/talos/fake-castle.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { allNodesReady } from "./kubernetes.ts";

const createCastle = fakeCastles();

/** Seconds since 1970, by the clock of the nodes. */
const STARTED = 1_800_000_000;

/**
 * Two control planes whose kubelets have started, and Nodes that are all Ready.
 * @param addresses of the Nodes, by name
 * @param hasReported whether a Node's lease is from after that start, at the nth request for the leases
 * @param hasPosted the same for its status
 */
async function openCluster(
  addresses: Record<string, string>,
  hasReported: (name: string, request: number) => boolean,
  hasPosted = hasReported,
) {
  const counts = new Map<string, number>();
  const api = await StubApi.open((_method, path) => {
    const requests = (counts.get(path) ?? 0) + 1;
    counts.set(path, requests);
    const items = Object.entries(addresses).map(([name, address]) => {
      const renewed = new Date((STARTED + (hasReported(name, requests) ? 5 * requests : -30)) * 1000);
      const posted = new Date((STARTED - (hasPosted(name, requests) ? 0 : 30)) * 1000);
      const conditions = [{ type: "Ready", status: "True", lastHeartbeatTime: posted.toISOString() }];
      return path === "/api/v1/nodes"
        ? {
            metadata: { name },
            spec: {},
            status: { conditions, addresses: [{ type: "InternalIP", address }] },
          }
        : { metadata: { name }, spec: { renewTime: renewed.toISOString().replace("Z", "000Z") } };
    });
    return { body: { items } };
  });
  onTestFinished(() => api.close());
  const events = [
    { msg: "Starting service", state: "Starting", ts: { seconds: STARTED, nanos: 500_000_000 } },
  ];
  const services = [{ id: "kubelet", state: "Running", events: { events } }];
  const { run, clients, reports } = await createCastle(() => ({
    machine: { ServiceList: respondWith(() => ({ services })) },
  }));
  const two = { ...run, castle: { ...run.castle, nodes: run.castle.nodes.slice(0, 2) } };
  const client = new KubernetesApi(api.kubeconfig);
  onTestFinished(() => client.close());
  return { reports, wait: (keepsNames = false) => allNodesReady(two, clients, client, { keepsNames }) };
}

const NODES = { "fortress-cp-1": "192.168.1.211", "fortress-cp-2": "192.168.1.212" };
const RENAMED = { ...NODES, "new-cp-2": "192.168.1.212" };

it("a node that was Ready before a power cut is awaited until its kubelet renews its lease", async () => {
  const { wait, reports } = await openCluster(
    NODES,
    (name, request) => name === "fortress-cp-1" || request > 3,
    () => true,
  );
  expect(await wait()).toEqual({ detail: "2 nodes" });
  expect(reports.map((report) => report.type === "progress" && report.done)).toEqual([1, 1, 1, 2]);
});

it("a renewed lease does not count while the Node's status is from before the kubelet's start", async () => {
  const { wait, reports } = await openCluster(
    NODES,
    () => true,
    (name, request) => name === "fortress-cp-1" || request > 2,
  );
  await wait();
  expect(reports.map((report) => report.type === "progress" && report.done)).toEqual([1, 1, 2]);
});

it("a kubelet that keeps renewing its lease without posting a status agrees with the old one", async () => {
  const { wait, reports } = await openCluster(
    NODES,
    () => true,
    () => false,
  );
  await wait();
  expect(reports.map((report) => report.type === "progress" && report.done)).toEqual([0, 0, 0, 0, 2]);
});

it("a kubelet that reports under another name ends the wait of a command that keeps the names", async () => {
  const { wait } = await openCluster(RENAMED, (name) => name !== "fortress-cp-2");
  await expect(wait(true)).rejects.toMatchObject({
    code: "lifecycle/not-started",
    message: "fortress-cp-2 is running, but under the name new-cp-2",
    hint: expect.stringMatching(/git pull.*castle up/),
  });
});

it.each([
  ["is a leftover", true, false],
  ["is being renamed", false, true],
])("a Node at the same address that %s does not end the wait", async (_case, keepsNames, isAlive) => {
  const { wait } = await openCluster(RENAMED, (name, request) =>
    name === "new-cp-2" ? isAlive : name === "fortress-cp-1" || request > 1,
  );
  expect(await wait(keepsNames)).toEqual({ detail: "2 nodes" });
});
