import { afterEach, expect, test } from "vitest";
import type { StubApi } from "../../../test/fixtures/stub-api.ts";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { configOf, UpgradableNodes } from "../../../test/fixtures/talos/upgradable-nodes.ts";
import { readComponentImages } from "../../clients/talos/component-images.ts";
import { solvePath } from "./path.ts";
import { releasesFor } from "./releases.ts";
import { readRunningNodes } from "./running-versions.ts";
import { syncManifests } from "./sync-manifests.ts";
import { pullImages, type UpgradeContext, upgradeKubernetes } from "./upgrade-kubernetes.ts";

const createCastle = fakeCastles();
const stubs: StubApi[] = [];
afterEach(() => {
  for (const stub of stubs.splice(0)) stub.close();
});

const castle = {
  ...fortress,
  nodes: fortress.nodes.filter(({ name }) =>
    ["fortress-cp-1", "fortress-cp-2", "fortress-w-1"].includes(name),
  ),
  talos: { ...fortress.talos, version: "v1.14.1" },
};
const TARGETS = { talos: "v1.14.1", kubernetes: "v1.35.12" };

async function open(nodes: UpgradableNodes): Promise<UpgradeContext> {
  const { run, clients } = await createCastle((node) => nodes.answersOf(node), castle);
  const stub = await nodes.openApi();
  stubs.push(stub);
  return {
    run,
    clients,
    api: stub.api,
    stablePeriod: 0,
    renderImages: async (kubernetes) =>
      new Map(castle.nodes.map((node) => [node.name, readComponentImages(configOf(node, kubernetes))])),
  };
}

async function upgrade(context: UpgradeContext): Promise<void> {
  const running = await readRunningNodes(context.run, context);
  for (const step of solvePath(running, TARGETS, releasesFor({ kind: "proxmox" }))) {
    if (step.product === "kubernetes") await upgradeKubernetes(context, step);
  }
}

test("API servers are upgraded first, one at a time, and kubelets after the control plane", async () => {
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  await upgrade(await open(nodes));
  const planes = ["fortress-cp-1", "fortress-cp-2"];
  const onPlanes = (component: string) => planes.map((name) => `${name} ${component} v1.35.12`);
  expect(nodes.changes).toEqual([
    ...onPlanes("kube-apiserver"),
    ...planes.flatMap((name) => [
      `${name} kube-controller-manager v1.35.12`,
      `${name} kube-scheduler v1.35.12`,
    ]),
    ...onPlanes("kubelet"),
    "fortress-w-1 kubelet v1.35.12",
    ...onPlanes("kube-proxy"),
  ]);
});

test("control plane components restart together if the controllers use the local API server", async () => {
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  const context = await open(nodes);
  const extraArgs = { master: "https://127.0.0.1:6443" };
  for (const { name, role } of castle.nodes.filter((node) => node.role === "controlplane")) {
    const config = JSON.parse(configOf({ role }, "v1.34.4"));
    for (const component of ["controllerManager", "scheduler"])
      config.cluster[component].extraArgs = extraArgs;
    nodes.nodes.configs.set(name, JSON.stringify(config));
  }
  await upgrade(context);
  expect(nodes.changes.slice(0, 6)).toEqual(
    ["fortress-cp-1", "fortress-cp-2"].flatMap((name) =>
      ["kube-apiserver", "kube-controller-manager", "kube-scheduler"].map(
        (component) => `${name} ${component} v1.35.12`,
      ),
    ),
  );
});

test.each([1, 6])("an upgrade interrupted after change %i resumes from there", async (count) => {
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  const context = await open(nodes);
  const killed = new AbortController();
  nodes.onChanged = () => {
    if (nodes.changes.length === count) killed.abort();
  };
  const run = { ...context.run, signal: killed.signal };
  await expect(upgrade({ ...context, run })).rejects.toMatchObject({ code: "command/interrupted" });
  expect(nodes.changes).toHaveLength(count);
  await upgrade(context);
  expect(nodes.versions()).toEqual(new Set(["v1.35.12"]));
  expect(new Set(nodes.changes).size).toBe(nodes.changes.length);
});

test("an API server that crashes fails the upgrade before any other node is changed", async () => {
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  nodes.crashing.add("kube-apiserver");
  await expect(upgrade(await open(nodes))).rejects.toMatchObject({
    code: "lifecycle/upgrade-failed",
    message: expect.stringContaining(
      "kube-apiserver on fortress-cp-1 did not become ready: CrashLoopBackOff",
    ),
  });
  expect(nodes.changes).toEqual(["fortress-cp-1 kube-apiserver v1.35.12"]);
});

test("every node pulls its images, and Talos' manifests are applied as field manager talos", async () => {
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  const context = await open(nodes);
  const to = TARGETS.kubernetes;
  const step = {
    product: "kubernetes",
    id: "kubernetes-1.35",
    from: [],
    to,
    nodes: [],
    components: [],
  } as const;
  await pullImages(context, [step]);
  expect(nodes.pulled.filter((image) => image.startsWith("fortress-w-1"))).toEqual([
    "fortress-w-1 registry.k8s.io/kube-proxy:v1.35.12",
    "fortress-w-1 ghcr.io/siderolabs/kubelet:v1.35.12",
  ]);
  expect(nodes.pulled).toHaveLength(2 * 6 + 2);
  expect(nodes.changes).toEqual([]);
  expect(await syncManifests(context)).toEqual({ detail: "kube-proxy" });
  expect(nodes.applied).toEqual([
    expect.stringMatching(
      /^PATCH .*daemonsets\/kube-proxy\?fieldManager=talos&fieldValidation=Warn&force=true$/,
    ),
  ]);
});

test("Talos' daemon sets stay as they are while a node cannot pull their image", async () => {
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  nodes.withoutRegistry.add("fortress-w-1");
  await expect(syncManifests(await open(nodes))).rejects.toMatchObject({
    code: "lifecycle/upgrade-blocked",
    message: expect.stringContaining("cannot pull registry.k8s.io/kube-proxy:v1.34.4"),
  });
  expect(nodes.applied).toEqual([]);
});

test("no node pulls kube-proxy where it is turned off", async () => {
  const nodes = new UpgradableNodes(castle, "v1.34.4");
  const context = await open(nodes);
  const run = { ...context.run, castle: { ...castle, network: { ...castle.network, kubeProxy: false } } };
  const steps = solvePath(await readRunningNodes(run, context), TARGETS, releasesFor({ kind: "proxmox" }));
  await pullImages({ ...context, run }, steps);
  expect(nodes.pulled).toHaveLength(2 * 5 + 1);
  expect(nodes.pulled.join()).not.toContain("kube-proxy");
});
