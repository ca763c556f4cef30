import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { waitForSources, FluxWatcher } from "./flux-wait.ts";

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

beforeEach(async () => {
  cluster = await StubApi.open((_, path) =>
    path.includes("/gitrepositories") ? { body: { items: ["flux-system", "other"].map(source) } } : undefined,
  );
});
afterEach(() => cluster.close());

it("a late name server is waited for, and a refusal is reported in seconds", async () => {
  const began = performance.now();
  condition = (name) => {
    if (name === "other") return { status: "False", message: "authentication required" };
    if (performance.now() - began > 8_000) return { status: "True", message: "" };
    return { status: "False", message: "dial tcp: lookup git.lan on 10.96.0.10:53: no such host" };
  };
  const watcher = new FluxWatcher(cluster.api, signal);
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

it.each([
  ["traefik", "main@sha1:old", "waited for"],
  ["traefik", REVISION, "platform/stalled"],
  ["flux-system", "main@sha1:old", "platform/stalled"],
])("a pod of %s that no node takes, while Flux applies %s: %s", async (name, attempted, outcome) => {
  condition = () => ({ status: "True", message: "" });
  const items = {
    gitrepositories: source("flux-system"),
    kustomizations: {
      metadata: { name, namespace: "flux-system" },
      spec: { sourceRef: { kind: "GitRepository", name: "flux-system" } },
      status: { lastAttemptedRevision: attempted },
    },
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
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const watcher = new FluxWatcher(stuck.api, signal);
  const watchForMinutes = async () => {
    for (let minute = 0; minute < 3; minute++) {
      await watcher.latest();
      vi.advanceTimersByTime(61_000);
    }
    return "waited for";
  };
  expect(await watchForMinutes().catch(({ code }: { code: string }) => code)).toBe(outcome);
});
