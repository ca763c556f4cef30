import { afterEach, expect, it, test } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { fortress, fortressOnProxmox } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { HealthyNodes } from "../../../test/fixtures/talos/healthy-nodes.ts";
import { withVersions } from "../../spec/versions.ts";
import type { RunningNode } from "./components.ts";
import { chooseTargets, planUpgrade } from "./plan.ts";

const createCastle = fakeCastles();
const stubs: StubApi[] = [];
afterEach(() => {
  for (const stub of stubs.splice(0)) stub.close();
});

const planes = fortress.nodes.filter(({ role }) => role === "controlplane");

/** The API of a cluster whose API servers run this version, and the other components that one. */
async function openApi(apiServer: string, others = "v1.34.4"): Promise<StubApi> {
  const stub = await StubApi.open((_method, path) => {
    if (path === "/api/v1/nodes") {
      const status = { nodeInfo: { kubeletVersion: others } };
      return { body: { items: fortress.nodes.map(({ name }) => ({ metadata: { name }, status })) } };
    }
    if (!path.startsWith("/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app")) return undefined;
    const pods = planes.flatMap(({ name: nodeName }) =>
      ["kube-apiserver", "kube-controller-manager", "kube-scheduler"].map((name) => {
        const version = name === "kube-apiserver" ? apiServer : others;
        return { spec: { nodeName, containers: [{ name, image: `registry.k8s.io/${name}:${version}` }] } };
      }),
    );
    return { body: { items: pods } };
  });
  stubs.push(stub);
  return stub;
}

test("a Proxmox cluster's plan names steps, nodes and breakages, with the VIP's holder last of the control planes", async () => {
  const nodes = new HealthyNodes(fortress, "fortress-cp-1", "");
  const { run, clients } = await createCastle((node) => nodes.answersOf(node));
  const { api } = await openApi("v1.35.12");
  const { hosts, datastore, imageDatastore, bridge } = fortress.hypervisor;
  const proxmox = {
    kind: "proxmox",
    endpoint: "",
    hosts,
    datastore,
    imageDatastore,
    bridge,
    insecure: false,
  } as const;
  const castle = { ...fortress, hypervisor: proxmox };
  const wanted = { talos: "v1.12.6", kubernetes: "v1.35.12" };
  const { steps } = await planUpgrade({ ...run, castle }, { clients, api }, wanted, async () => new Map());
  expect(steps.map(({ step }) => step.id)).toEqual(["talos-1.12", "kubernetes-1.35"]);
  const order = ["fortress-cp-2", "fortress-cp-3", "fortress-cp-1", "fortress-w-1", "fortress-w-2"];
  expect(steps.map(({ step }) => step.nodes)).toEqual([order, order]);
  expect(steps[1]?.breakages[0]).toContain("cgroup v1");
  const [, kubernetes] = steps;
  if (kubernetes?.step.product !== "kubernetes") throw new Error("the second step is one of Kubernetes");
  // The API servers had been upgraded before the interruption.
  expect(kubernetes.step.components[0]).toEqual({
    component: "kube-controller-manager",
    node: "fortress-cp-2",
  });
});

test("a patch release that castle does not know is one step, without the breaking changes of its minor version", async () => {
  const nodes = new HealthyNodes(fortress, "fortress-cp-1", "");
  const { run, clients } = await createCastle((node) => nodes.answersOf(node));
  const { api } = await openApi("v1.35.12", "v1.35.12");
  const castle = withVersions(fortressOnProxmox, { talos: "v1.12.99", kubernetes: "v1.35.99" });
  const { steps } = await planUpgrade({ ...run, castle }, { clients, api }, {}, async () => new Map());
  expect(steps.map(({ step }) => step.to)).toEqual(["v1.12.99", "v1.35.99"]);
  expect(steps.map(({ breakages }) => breakages.length)).toEqual([1, 0]);
});

const node = (talos: string, kubernetes: string): RunningNode => ({
  name: "one",
  role: "controlplane",
  talos,
  components: { kubelet: kubernetes },
});
const newest = { talos: "v1.14.1", kubernetes: "v1.37.3" };

it.each([
  ["the newest versions", "v1.34.4", {}, newest],
  ["those in castle.yaml, if edited", "v1.35.1", {}, { talos: "v1.11.5", kubernetes: "v1.35.1" }],
  [
    "the requested one, and the other from castle.yaml",
    "v1.34.4",
    { talos: "v1.12.6" },
    { talos: "v1.12.6", kubernetes: "v1.34.4" },
  ],
])("the target versions of an upgrade are %s", (_, kubernetes, wanted, targets) => {
  const spec = { talos: "v1.11.5", kubernetes };
  expect(chooseTargets({ nodes: [node("v1.11.5", "v1.34.4")], spec, newest }, wanted)).toEqual(targets);
});

it("an interrupted upgrade continues to the newest versions if castle.yaml still has the old ones", () => {
  const spec = { talos: "v1.11.5", kubernetes: "v1.34.4" };
  const nodes = [node("v1.12.6", "v1.34.4"), node("v1.11.5", "v1.34.4")];
  expect(chooseTargets({ nodes, spec, newest }, {})).toEqual(newest);
});
