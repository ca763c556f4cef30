import { afterAll, beforeEach, expect, it } from "vitest";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { selectInterimFlux, startUserRoot } from "./start-kept-flux.ts";

const metadata = { name: "flux-system", namespace: "flux-system" };
const controller = (labels = {}) => ({ metadata: { ...metadata, name: "kustomize-controller", labels } });
const start = {
  interim: ["Namespace", "Deployment"].map((kind) => ({ apiVersion: "v1", kind, metadata })),
  root: ["GitRepository", "Kustomization"].map((kind) => ({
    apiVersion: "v1",
    kind,
    metadata,
    spec: { path: "./home" },
  })),
};
const run = { signal: new AbortController().signal, timeout: 600 };

let lists: Readonly<Record<string, readonly object[]>>;
let applied: string[];
const stub = await StubApi.open((method, path, body) => {
  if (method === "PATCH") return { body: { count: applied.push(JSON.parse(body).kind) } };
  const resources = ["Secret", "GitRepository", "Kustomization"].map((kind) => ({
    name: kind,
    kind,
    namespaced: true,
  }));
  if (path === "/api/v1") return { body: { resources } };
  const items = lists[path.split("/").at(-1) ?? ""];
  return items && { body: { items } };
});
beforeEach(() => {
  applied = [];
});
afterAll(() => stub.close());

it.each([
  ["no Flux", [], 2],
  ["an interrupted installation", [controller({ "app.kubernetes.io/part-of": "castle" })], 2],
  ["the user's Flux", [controller()], 1],
])("a cluster with %s gets the interim Flux only if it needs one", async (_, deployments, count) => {
  lists = { deployments };
  expect(await selectInterimFlux(run, stub.api, start)).toHaveLength(count);
});

it("castle waits for the operator instead of installing Flux beside it", async () => {
  lists = { deployments: [], fluxinstances: [{}] };
  await expect(selectInterimFlux(run, stub.api, start)).rejects.toThrow("operator has not installed Flux");
});

it.each([
  ["nothing", {}, ["Secret", "GitRepository", "Kustomization"]],
  ["a FluxInstance", { fluxinstances: [{ spec: { sync: {} } }] }, []],
  ["a Kustomization with another name", { kustomizations: [{ spec: { path: "home/" } }] }, []],
])("the tree is started unless something applies it: %s", async (_, found, expected) => {
  lists = { deployments: [], ...found };
  await startUserRoot(run, stub.api, start, { username: "git" });
  expect(applied).toEqual(expected);
});
