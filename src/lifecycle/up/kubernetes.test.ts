import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { fakeCastles, respondWith } from "../../../test/fixtures/talos/fake-castle.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import { allNodesReady } from "./kubernetes.ts";

const raised = fakeCastles();

/** Seconds since 1970, by the clock of the nodes. */
const STARTED = 1_800_000_000;

it("a node that was Ready before a power cut is awaited until its kubelet renews its lease", async () => {
  const names = ["fortress-cp-1", "fortress-cp-2"];
  let looks = 0;
  const api = await StubApi.open((_method, path) => {
    if (path === "/api/v1/nodes") {
      const status = { conditions: [{ type: "Ready", status: "True" }] };
      return { body: { items: names.map((name) => ({ metadata: { name }, spec: {}, status })) } };
    }
    looks += 1;
    const renewal = (name: string) => STARTED + (name === "fortress-cp-1" || looks > 3 ? 1 : -30);
    return {
      body: {
        items: names.map((name) => ({
          metadata: { name },
          spec: { renewTime: new Date(renewal(name) * 1000).toISOString().replace("Z", "000Z") },
        })),
      },
    };
  });
  onTestFinished(() => api.close());
  const events = [{ msg: "Starting service", state: "Starting", ts: { seconds: STARTED, nanos: 0 } }];
  const services = [{ id: "kubelet", state: "Running", events: { events } }];
  const { run, clients, reports } = await raised(() => ({
    machine: { ServiceList: respondWith(() => ({ services })) },
  }));
  const nodes = run.castle.nodes.filter(({ name }) => names.includes(name));
  const two = { ...run, castle: { ...run.castle, nodes } };
  const client = new KubernetesApi(api.kubeconfig);
  onTestFinished(() => client.close());
  expect(await allNodesReady(two, clients, client)).toEqual({ detail: "2 nodes" });
  expect(looks).toBe(4);
  expect(reports.map((report) => report.type === "progress" && report.done)).toEqual([1, 1, 1, 2]);
});
