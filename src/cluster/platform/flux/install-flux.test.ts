import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { holdFluxFolder, installFlux, isMoved } from "./install-flux.ts";

const source = (url: string) => ({
  apiVersion: "source.toolkit.fluxcd.io/v1",
  kind: "GitRepository",
  metadata: { name: "sites" },
  spec: { url, ref: { branch: "main" } },
});
const order = (path: string) => ({
  apiVersion: "kustomize.toolkit.fluxcd.io/v1",
  kind: "Kustomization",
  metadata: { name: "sites" },
  spec: { path },
});
/** The object as the API server returns it, with defaults added. */
const withDefaults = ({ spec, ...object }: ReturnType<typeof source> | ReturnType<typeof order>) => ({
  ...object,
  spec: { ...spec, force: false },
  status: {},
});

it("a Flux object counts as moved only when its repository URL or path has changed", () => {
  expect(isMoved(source("https://git.lan/a.git"), withDefaults(source("https://git.lan/a.git")))).toBe(false);
  expect(isMoved(source("https://git.lan/b.git"), withDefaults(source("https://git.lan/a.git")))).toBe(true);
  expect(isMoved(order("./a/castle/sites"), withDefaults(order("./a/castle/sites")))).toBe(false);
  expect(isMoved(order("./b/castle/sites"), withDefaults(order("./a/castle/sites")))).toBe(true);
  expect(isMoved(order("./b/castle/sites"), undefined)).toBe(false);
});

const sync = (path: string) => ({
  ...order(path),
  metadata: { name: "flux-system", namespace: "flux-system" },
});

it("the new Flux path is applied again if Flux reverts it to the old one", async () => {
  const group = "/apis/kustomize.toolkit.fluxcd.io/v1";
  const end = new AbortController();
  let current = sync("./b/castle/flux-system");
  let looks = 0;
  let applied = "";
  const stub = await StubApi.open((method, path, body) => {
    const resources = [{ name: "kustomizations", kind: "Kustomization", namespaced: true }];
    if (path === group) return { body: { resources } };
    if (!path.startsWith(`${group}/namespaces/flux-system/kustomizations/flux-system`)) return undefined;
    if (method === "PATCH") applied = body;
    else if (++looks === 2) current = sync("./a/castle/flux-system");
    return { body: current };
  });
  onTestFinished(() => stub.close());
  const held = holdFluxFolder(stub.api, [sync("./b/castle/flux-system")], end.signal);
  await expect.poll(() => applied, { timeout: 10_000 }).toContain("./b/castle/flux-system");
  end.abort();
  await held;
  expect(looks).toBe(2);
});

it("Flux installs its controllers after the pod network, and its sources after CoreDNS", async () => {
  const applied: string[] = [];
  const kinds = new Map([
    ["/api/v1", "Namespace"],
    ["/apis/apps/v1", "Deployment"],
    ["/apis/source.toolkit.fluxcd.io/v1", "GitRepository"],
  ]);
  const worker = { type: "NetworkUnavailable", status: "True" };
  const isReady = { type: "Ready", status: "True" };
  const controlPlane = { spec: { taints: [{ effect: "NoSchedule" }] }, status: { conditions: [isReady] } };
  const stub = await StubApi.open((method, path) => {
    const kind = kinds.get(path);
    if (kind !== undefined) {
      const namespaced = kind !== "Namespace";
      return { body: { resources: [{ name: `${kind.toLowerCase()}s`, kind, namespaced }] } };
    }
    if (path === "/api/v1/nodes") {
      // flannel is ready on the third query.
      if (applied.length > 0 && applied.push("wait") > 3) worker.status = "False";
      return { body: { items: [controlPlane, { status: { conditions: [isReady, worker] } }] } };
    }
    if (path.endsWith("/deployments/coredns")) {
      const readyReplicas = applied.includes("names") ? 1 : 0;
      applied.push("names");
      return { body: { status: { readyReplicas } } };
    }
    if (method === "PATCH")
      applied.push(path.replace(/.*\/([\w-]+)\?fieldManager=kustomize-controller&.*/, "$1"));
    return method === "PATCH" ? { body: {} } : undefined;
  });
  onTestFinished(() => stub.close());
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "flux-system" } };
  const metadata = { name: "source-controller", namespace: "flux-system" };
  const sites = { ...source("https://git.lan/a.git"), metadata: { ...metadata, name: "sites" } };
  const flux = [namespace, sites, { apiVersion: "apps/v1", kind: "Deployment", metadata }];
  const run = { signal: new AbortController().signal, timeout: 10_000 };
  const nodes = new Promise<never>(() => undefined);
  expect(await installFlux(run, stub.api, { flux, secrets: [] }, nodes)).toMatchObject({ installed: 3 });
  expect(applied).toEqual([
    "flux-system",
    "wait",
    "wait",
    "wait",
    "source-controller",
    "names",
    "names",
    "sites",
  ]);
});

it("missing Kustomizations wait for startComponents, and existing ones are not changed", async () => {
  const group = "/apis/kustomize.toolkit.fluxcd.io/v1";
  const present = sync("./a/castle/flux-system");
  const applied: string[] = [];
  const stub = await StubApi.open((method, path, body) => {
    const resources = [{ name: "kustomizations", kind: "Kustomization", namespaced: true }];
    if (path === group) return { body: { resources } };
    if (method !== "PATCH")
      return path.endsWith("/kustomizations/flux-system") ? { body: present } : undefined;
    applied.push(JSON.parse(body).metadata.name);
    return { body: {} };
  });
  onTestFinished(() => stub.close());
  const missing = { ...order("./a/castle/sites"), metadata: { name: "sites", namespace: "flux-system" } };
  const run = { signal: new AbortController().signal, timeout: 10_000 };
  const bootstrap = { flux: [present, missing], secrets: [] };
  const { installed, startComponents } = await installFlux(run, stub.api, bootstrap, Promise.resolve());
  expect({ installed, applied }).toEqual({ installed: 1, applied: [] });
  await startComponents();
  expect(applied).toEqual(["sites"]);
});

const controller = (image: string) => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "source-controller", namespace: "flux-system" },
  spec: { template: { spec: { containers: [{ image }] } } },
});

it.each([
  ["flux:old", true, 1],
  ["flux:old", false, 0],
  ["flux:new", true, 0],
])(
  "a controller that runs %s (images may be missing: %s) is applied %i times",
  async (image, mayLackImages, count) => {
    const applied: string[] = [];
    const stub = await StubApi.open((method, path, body) => {
      const resources = [{ name: "deployments", kind: "Deployment", namespaced: true }];
      if (path === "/apis/apps/v1") return { body: { resources } };
      if (path.endsWith("/coredns")) return { body: { status: { readyReplicas: 1 } } };
      const node = {
        status: {
          conditions: [
            { type: "Ready", status: "True" },
            { type: "NetworkUnavailable", status: "False" },
          ],
        },
      };
      if (path === "/api/v1/nodes") return { body: { items: [node] } };
      if (method === "PATCH") applied.push(body);
      return path.includes("/source-controller") ? { body: controller(image) } : undefined;
    });
    onTestFinished(() => stub.close());
    const run = { signal: new AbortController().signal, timeout: 10_000 };
    const bootstrap = { flux: [controller("flux:new")], secrets: [], mayLackImages };
    await installFlux(run, stub.api, bootstrap, Promise.resolve());
    expect(applied).toEqual(Array(count).fill(expect.stringContaining("flux:new")));
  },
);
