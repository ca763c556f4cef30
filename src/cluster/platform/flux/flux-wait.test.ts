import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { useManualClock } from "../../../../test/fixtures/manual-clock.ts";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { fetchDueSources, waitForKustomizations, waitForSources, FluxWatcher } from "./flux-wait.ts";

const { signal } = new AbortController();
const run = { signal, timeout: 60_000 };
const REVISION = "main@sha1:0123";

let cluster: StubApi;
let condition: (name: string) => { readonly status: "True" | "False"; readonly message: string };

const source = (name: string) => ({
  metadata: { name, namespace: "flux-system" },
  spec: { url: "https://git.lan/a.git", ref: { branch: "main" } },
  status: {
    artifact: { revision: REVISION },
    conditions: [{ type: "Ready", reason: "GitOperationFailed", ...condition(name) }],
  },
});

const kustomization = (name: string, isApplied: boolean, otherwise: object) => ({
  metadata: { name, namespace: "flux-system" },
  spec: { sourceRef: { kind: "GitRepository", name: "flux-system" } },
  status: {
    lastAppliedRevision: isApplied ? REVISION : "main@sha1:old",
    conditions: [{ type: "Ready", ...(isApplied ? { status: "True" } : otherwise) }],
  },
});

beforeEach(async () => {
  cluster = await StubApi.open((_, path) =>
    path.includes("/gitrepositories") ? { body: { items: ["flux-system", "other"].map(source) } } : undefined,
  );
});
afterEach(() => cluster.close());

it("a source waits for a late DNS server, but reports an authentication failure within seconds", async () => {
  const advance = useManualClock();
  const began = performance.now();
  condition = (name) => {
    advance(250);
    if (name === "other") return { status: "False", message: "authentication required" };
    if (performance.now() - began > 8_000) return { status: "True", message: "" };
    return { status: "False", message: "dial tcp: lookup git.lan on 10.96.0.10:53: no such host" };
  };
  const watcher = new FluxWatcher(cluster.api, signal, { interval: 1 });
  const [late, refused] = await Promise.allSettled([
    waitForSources(run, watcher, ["flux-system"], undefined),
    waitForSources(run, watcher, ["other"], undefined).finally(() => {
      expect(performance.now() - began).toBeLessThan(20_000);
    }),
  ]);
  expect(late).toMatchObject({ value: REVISION });
  expect(refused).toMatchObject({
    reason: { code: "kubernetes/not-ready", message: expect.stringContaining("authentication required") },
  });
});

it.each(["GET", "PATCH"])(
  "a fetch is requested and awaited even if a %s request loses its connection",
  async (lost) => {
    condition = () => ({ status: "True", message: "" });
    let lastHandledReconcileAt: string | undefined;
    const stub = await StubApi.open((method, path, body) => {
      if (method === "PATCH") {
        lastHandledReconcileAt = JSON.parse(body).metadata.annotations["reconcile.fluxcd.io/requestedAt"];
        return { body: {} };
      }
      const { status, ...rest } = source("flux-system");
      const items = [{ ...rest, status: { ...status, lastHandledReconcileAt } }];
      return path.includes("/gitrepositories") ? { body: { items } } : undefined;
    });
    onTestFinished(() => stub.close());
    const call = stub.api.call.bind(stub.api);
    let isAway = true;
    vi.spyOn(stub.api, "call").mockImplementation(async (request) => {
      const { method = "GET", path } = request;
      if (!isAway || method !== lost || !path.includes("/gitrepositories")) return call(request);
      isAway = false;
      throw new CastleError("kubernetes/unreachable", { message: "read ECONNRESET" });
    });
    const watcher = new FluxWatcher(stub.api, signal);
    await fetchDueSources(run, watcher, ["flux-system"], { commit: "4567", pushed: true });
    expect(isAway).toBe(false);
    expect(lastHandledReconcileAt).toEqual(expect.any(String));
  },
);

it.each([
  ["traefik", "main@sha1:old", "waited for"],
  ["traefik", REVISION, "platform/stalled"],
  ["certificates", REVISION, "waited for"],
  ["flux-system", "main@sha1:old", "platform/stalled"],
])("an unschedulable pod of %s while Flux applies %s gives: %s", async (name, attempted, outcome) => {
  condition = () => ({ status: "True", message: "" });
  const items = {
    gitrepositories: source("flux-system"),
    kustomizations: {
      metadata: { name, namespace: "flux-system" },
      spec: { sourceRef: { kind: "GitRepository", name: "flux-system" } },
      status: { lastAttemptedRevision: attempted },
    },
    nodes: { status: { conditions: [{ type: "Ready", status: "True" }] } },
    pods: {
      metadata: { name, namespace: name, labels: { "app.kubernetes.io/component": name } },
      status: { conditions: [{ type: "PodScheduled", status: "False", reason: "Unschedulable" }] },
    },
  };
  const stuck = await StubApi.open((_, path) => ({
    body: {
      items: Object.entries(items).flatMap(([kind, item]) => (path.includes(`/${kind}`) ? [item] : [])),
    },
  }));
  onTestFinished(() => stuck.close());
  const advance = useManualClock();
  const watcher = new FluxWatcher(stuck.api, signal);
  const watchForMinutes = async () => {
    for (let minute = 0; minute < 3; minute++) {
      await watcher.latest();
      advance(61_000);
    }
    return "waited for";
  };
  expect(await watchForMinutes().catch(({ code }: { code: string }) => code)).toBe(outcome);
});

it.each([
  { awaited: ["flux-system", "sites"], isMended: true, outcome: "ready", defined: true },
  { awaited: ["flux-system", "sites"], isMended: false, outcome: "kubernetes/not-ready", defined: true },
  { awaited: ["sites"], isMended: false, outcome: "kubernetes/not-ready", defined: false },
])("a failing component is judged only after Flux applies its awaited definition: %j", async (expected) => {
  condition = () => ({ status: "True", message: "" });
  const advance = useManualClock();
  let queries = 0;
  const isDefined = () => queries > 12;
  const slow = await StubApi.open((_, path) => {
    if (path.includes("/gitrepositories")) return { body: { items: [source("flux-system")] } };
    if (!path.includes("/kustomizations")) return undefined;
    queries++;
    advance(10_000);
    const lostFolder = { status: "False", reason: "ArtifactFailed", message: "path not found" };
    const items = [
      kustomization("flux-system", isDefined(), { status: "Unknown", reason: "Progressing" }),
      kustomization("sites", expected.isMended && queries > 13, lostFolder),
    ];
    return { body: { items } };
  });
  onTestFinished(() => slow.close());
  const watcher = new FluxWatcher(slow.api, signal, { interval: 1 });
  const context = { signal, timeout: 600_000, report: () => undefined };
  const outcome = await waitForKustomizations(context, watcher, expected.awaited).then(
    () => "ready",
    ({ code }: { code: string }) => code,
  );
  expect({ ...expected, outcome, defined: isDefined() }).toEqual(expected);
});

const slowPull = {
  reason: "HealthCheckFailed",
  message: "",
  component: "sites",
  event: "Pulling",
  pulledAt: 400,
  readyAt: 450,
};

it.each([
  ["a slow pull", {}, "ready"],
  [
    "a slow pull of a webhook",
    { reason: "ReconciliationFailed", message: "failed calling webhook", component: "cert-manager" },
    "ready",
  ],
  ["a slow pull of Flux itself", { reason: "ArtifactFailed", component: "flux-system" }, "ready"],
  ["an endless pull", { pulledAt: Infinity, readyAt: Infinity }, "kubernetes/timed-out"],
  ["a pod that is not ready after its pull", { pulledAt: 100 }, "kubernetes/not-ready"],
  ["a missing volume", { event: "FailedMount" }, "kubernetes/not-ready"],
  ["a pull of another component", { component: "traefik" }, "kubernetes/not-ready"],
  ["a broken manifest during a pull", { reason: "BuildFailed" }, "kubernetes/not-ready"],
])("a Flux failure with %s is tolerated only if a pull explains it", async (_name, change, outcome) => {
  const { reason, message, component, event, pulledAt, readyAt } = { ...slowPull, ...change };
  condition = () => ({ status: "True", message: "" });
  const advance = useManualClock();
  let seconds = 0;
  const list = (path: string) => {
    if (path.includes("/gitrepositories")) return [source("flux-system")];
    if (path.includes("/events")) return [{ reason: event }];
    if (path.includes("/pods")) {
      const state = seconds < pulledAt ? { waiting: { reason: "ContainerCreating" } } : {};
      const metadata = {
        name: "web",
        namespace: "blog",
        labels: { "app.kubernetes.io/component": component },
      };
      return [{ metadata, status: { containerStatuses: [{ name: "web", image: "web:v1", state }] } }];
    }
    if (!path.includes("/kustomizations")) return [];
    seconds += 10;
    advance(10_000);
    return [kustomization("sites", seconds >= readyAt, { status: "False", reason, message })];
  };
  const slow = await StubApi.open((_, path) => ({ body: { items: list(path) } }));
  onTestFinished(() => slow.close());
  const watcher = new FluxWatcher(slow.api, signal, { interval: 1 });
  const waiting = waitForKustomizations({ signal, timeout: 600_000, report: () => undefined }, watcher, [
    "sites",
  ]);
  expect(
    await waiting.then(
      () => "ready",
      ({ code }: { code: string }) => code,
    ),
  ).toBe(outcome);
});

it.each([
  ["Pulling", REVISION],
  ["FailedScheduling", "kubernetes/not-ready"],
])("a DNS failure is tolerated only while CoreDNS is being pulled: %s", async (reason, outcome) => {
  const advance = useManualClock();
  let queries = 0;
  condition = () => {
    advance(10_000);
    return { status: ++queries > 20 ? "True" : "False", message: "dial tcp: lookup git.lan" };
  };
  const slow = await StubApi.open((_, path) => {
    if (path.includes("/gitrepositories")) return { body: { items: [source("flux-system")] } };
    if (path.includes("/events")) return { body: { items: [{ reason }] } };
    const items = [{ metadata: { namespace: "kube-system", name: "coredns" } }];
    return path.includes("kube-dns") && queries < 10 ? { body: { items } } : undefined;
  });
  onTestFinished(() => slow.close());
  const watcher = new FluxWatcher(slow.api, signal, { interval: 1 });
  const waiting = waitForSources({ signal, timeout: 600_000 }, watcher, ["flux-system"], undefined);
  expect(await waiting.catch(({ code }: { code: string }) => code)).toBe(outcome);
});

it.each([
  [false, "platform/stalled"],
  [true, "ready"],
])("an earlier failed pull stalls the wait unless it is retried: %s", async (isRetried, outcome) => {
  condition = () => ({ status: "True", message: "" });
  const advance = useManualClock();
  let [isDeleted, queries] = [false, 0];
  const labels = { "app.kubernetes.io/component": "sites", "app.kubernetes.io/part-of": "castle" };
  const pod = {
    metadata: {
      name: "web",
      namespace: "blog",
      labels,
      ownerReferences: [{ kind: "ReplicaSet", name: "web" }],
    },
    status: {
      containerStatuses: [
        { name: "web", image: "web:v1", state: { waiting: { reason: "ImagePullBackOff" } } },
      ],
    },
  };
  const list = (path: string) => {
    if (path.includes("/gitrepositories")) return [source("flux-system")];
    if (path.includes("/events")) return [{ reason: "Failed", message: "Failed to pull image", count: 5 }];
    if (path.includes("/pods")) return isDeleted ? [] : [pod];
    if (!path.includes("/kustomizations")) return [];
    advance(5_000);
    return [kustomization("sites", ++queries > 10, { status: "False", reason: "HealthCheckFailed" })];
  };
  const stub = await StubApi.open((method, path) => {
    isDeleted ||= method === "DELETE";
    return { body: { items: list(path) } };
  });
  onTestFinished(() => stub.close());
  const watcher = new FluxWatcher(stub.api, signal, { interval: 1 });
  if (isRetried) await watcher.retryPulls();
  const waiting = waitForKustomizations({ ...run, report: () => undefined }, watcher, ["sites"]);
  expect(await waiting.then(() => "ready").catch(({ code }: { code: string }) => code)).toBe(outcome);
});
