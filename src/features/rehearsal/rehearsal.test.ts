import { afterEach, expect, test } from "vitest";
import { refusal, StubApi, type StubResponse } from "../../../test/fixtures/stub-api.ts";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import { findChangedObjects, readContent } from "./cluster-objects.ts";
import { findRefused, findUnservedVersions } from "./refused-objects.ts";
import { listImages } from "./supply-images.ts";
import { createTwinSpec } from "./twin-spec.ts";
import { dropUnmetBudgets } from "./unmet-budgets.ts";
import { findBrokenWorkloads, settleWorkloads } from "./workloads.ts";

const { signal } = new AbortController();
const stubs: StubApi[] = [];
afterEach(() => {
  for (const stub of stubs.splice(0)) stub.close();
});

interface Budget {
  readonly name: string;
  readonly spec?: object;
  readonly metadata?: object;
}

/** An API server that serves disruption budgets in its preferred version, and also lists ConfigMaps as a resource. */
async function open(
  budgets: readonly Budget[],
  { version = "v1", refuse = "" }: { readonly version?: string; readonly refuse?: string } = {},
) {
  const kind = { kind: "PodDisruptionBudget", name: "poddisruptionbudgets", namespaced: true };
  const answers: Readonly<Record<string, StubResponse>> = {
    "/apis": { body: { groups: [{ versions: [{ groupVersion: `policy/${version}` }] }] } },
    "/apis/apiregistration.k8s.io/v1/apiservices": { body: { items: [] } },
    "/api/v1": { body: { resources: [] } },
    [`/apis/policy/${version}`]: { body: { resources: [{ ...kind, verbs: ["list"] }] } },
    [`/apis/policy/${version}/poddisruptionbudgets`]: {
      body: {
        items: budgets.map(({ name, spec = {}, metadata = {} }) => ({
          metadata: { name, namespace: "shop", resourceVersion: `${Math.random()}`, ...metadata },
          spec,
          status: { observedGeneration: Math.random() },
        })),
      },
    },
  };
  const stub = await StubApi.open((method, path) => {
    if (method !== "PATCH") return answers[path];
    expect(path).toContain("dryRun=All");
    return path.includes(`/${refuse}?`) ? refusal(422, "spec.minAvailable is no number") : { body: {} };
  });
  stubs.push(stub);
  return stub.api;
}

test("objects that an upgrade removes or changes are reported, but controller updates are not", async () => {
  const old = await open([
    { name: "cart", spec: { selector: { matchLabels: { app: "cart" } }, minAvailable: 1 } },
    { name: "gone" },
    { name: "made", metadata: { ownerReferences: [{}] } },
    { name: "same", metadata: { annotations: { "deployment.kubernetes.io/revision": "1" } } },
  ]);
  const before = await readContent(old, signal);
  expect([...before.objects.keys()]).toEqual([
    "PodDisruptionBudget shop/cart",
    "PodDisruptionBudget shop/gone",
    "PodDisruptionBudget shop/same",
  ]);
  const now = await open([
    { name: "cart", spec: { selector: { matchLabels: { app: "basket" } }, minAvailable: 1 } },
    { name: "same", metadata: { annotations: { "deployment.kubernetes.io/revision": "2" } } },
    { name: "new" },
  ]);
  expect(findChangedObjects(before, await readContent(now, signal))).toEqual([
    {
      severity: "warning",
      object: "PodDisruptionBudget shop/cart",
      message: "the upgrade itself changes spec.selector.matchLabels.app",
    },
    {
      severity: "critical",
      object: "PodDisruptionBudget shop/gone",
      message: "it is missing after the upgrade",
    },
  ]);
});

test("an object is reported if the new API server rejects it or no longer serves its version", async () => {
  const writtenAs = { managedFields: [{ manager: "kustomize-controller", apiVersion: "policy/v1beta1" }] };
  const old = await open([{ name: "cart" }, { name: "old", metadata: writtenAs }]);
  const content = await readContent(old, signal);
  expect(await findRefused(old, content, signal)).toEqual(new Map());
  const now = await open([], { refuse: "cart" });
  expect(await findRefused(now, content, signal)).toEqual(
    new Map([["PodDisruptionBudget shop/cart", expect.stringContaining("spec.minAvailable is no number")]]),
  );
  expect(await findUnservedVersions(now, content, signal)).toMatchObject([
    { object: "PodDisruptionBudget shop/old", message: expect.stringContaining("policy/v1beta1") },
  ]);
});

/** A list with the one pod of a Deployment. */
function pods(isReady: boolean, waiting?: object) {
  return {
    items: [
      {
        metadata: {
          name: "cart-7f-x",
          namespace: "shop",
          labels: { "pod-template-hash": "7f" },
          ownerReferences: [{ kind: "ReplicaSet", name: "cart-7f" }],
        },
        status: {
          conditions: [{ type: "Ready", status: isReady ? "True" : "False" }],
          containerStatuses: [{ image: "shop/cart:1", state: waiting === undefined ? {} : { waiting } }],
        },
      },
    ],
  };
}

async function settle(body: object) {
  const stub = await StubApi.open(() => ({ body }));
  stubs.push(stub);
  return settleWorkloads(stub.api, { signal, timeout: 100 });
}

test("a workload counts as broken only if it was ready before", async () => {
  const ready = await settle(pods(true));
  const crashing = await settle(pods(false, { reason: "CrashLoopBackOff", message: "back-off" }));
  expect(findBrokenWorkloads(ready, crashing)).toEqual([
    {
      severity: "critical",
      object: "Deployment shop/cart",
      message: "it does not become ready again: CrashLoopBackOff: back-off",
    },
  ]);
  const [unpulled] = (await settle(pods(false, { reason: "ImagePullBackOff" }))).values();
  expect(unpulled).toMatchObject({ notReadyReason: "ImagePullBackOff: shop/cart:1", lacksImage: true });
  expect(findBrokenWorkloads(crashing, ready)).toEqual([]);
});

test("a Proxmox cluster's twin is a lab with the same nodes and addresses, and only the portable patches", () => {
  const [first, ...others] = fortress.nodes;
  if (first === undefined) throw new Error("a castle has nodes");
  const machine = { disks: [], kubelet: { extraArgs: { v: 4 } } };
  const patches = [{ cluster: { proxy: { disabled: true } }, machine }, { machine: { disks: [] } }].map(
    (content) => ({ content, origin: { path: [] } }),
  );
  const castle = { ...fortress, nodes: [{ ...first, patches }, ...others] };
  const running = { talos: "v1.13.9", kubernetes: "v1.36.8" };
  const proxmox = {
    kind: "proxmox",
    endpoint: "https://pve:8006",
    hosts: ["pve"],
    datastore: "zfs",
    imageDatastore: "local",
    bridge: "vmbr1",
    insecure: false,
  } as const;
  const twin = createTwinSpec({ ...castle, hypervisor: proxmox }, running);
  expect(twin.nodes).toEqual([
    {
      ...first,
      patches: [
        {
          content: { cluster: { proxy: { disabled: true } }, machine: { kubelet: { extraArgs: { v: 4 } } } },
          origin: expect.anything(),
        },
      ],
    },
    ...others,
  ]);
  expect(twin).toMatchObject({
    name: castle.name,
    hypervisor: { kind: "lab", lab: `${castle.name}-twin`, hosts: ["pve"] },
    talos: { version: "v1.13.9" },
    kubernetes: { version: "v1.36.8" },
  });
});

test("only the disruption budgets of workloads that do not run on the twin are deleted", async () => {
  const items = Object.entries({ "shop/db": 0, "shop/cart": 2, "blog/late": 1 }).map(
    ([id, currentHealthy]) => {
      const [namespace, name] = id.split("/");
      return { metadata: { namespace, name }, status: { currentHealthy, expectedPods: 2 } };
    },
  );
  const deleted: string[] = [];
  const stub = await StubApi.open((method, path) => {
    if (method === "DELETE") deleted.push(path);
    return { body: { items } };
  });
  stubs.push(stub);
  const workloads = new Map([
    ["db", { name: "StatefulSet shop/db", namespace: "shop", notReadyReason: "its pod finds no volume" }],
    ["late", { name: "Deployment blog/late", namespace: "blog", notReadyReason: undefined }],
  ]);
  expect(await dropUnmetBudgets(stub.api, workloads, signal)).toEqual([
    "PodDisruptionBudget shop/db: not all of its pods are running",
  ]);
  expect(deleted).toEqual(["/apis/policy/v1/namespaces/shop/poddisruptionbudgets/db"]);
});

test("an image that no node ever pulled is not needed for the twin", async () => {
  const items = Object.entries({ cart: "sha256:1", typo: "" }).map(([image, imageID]) => ({
    spec: { containers: [{ name: "web", image }] },
    status: { containerStatuses: [{ name: "web", imageID }] },
  }));
  const stub = await StubApi.open(() => ({ body: { items } }));
  stubs.push(stub);
  expect(await listImages(stub.api, signal)).toEqual(["cart"]);
});
