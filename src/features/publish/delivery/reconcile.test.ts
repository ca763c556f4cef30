import { beforeEach, expect, it, onTestFinished } from "vitest";
import { useManualClock } from "../../../../test/fixtures/manual-clock.ts";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { CommitTracker } from "../../../clients/flux/commit-tracker.ts";
import { GitRepositories, Kustomizations } from "../../../clients/flux/model.ts";
import { readFluxObjects, waitForFluxSync } from "./flux-sync.ts";
import { waitForKustomizations, waitForSource } from "./reconcile.ts";

const COMMIT = "c".repeat(40);
const REVISION = `main@sha1:${COMMIT}`;
const URL = "https://git.lan/k8s.git";
const metadata = { name: "sites", namespace: "flux-system" };
const source = GitRepositories.shape.parse({ metadata, spec: { url: URL, ref: { branch: "main" } } });
const kustomization = Kustomizations.shape.parse({
  metadata,
  spec: { sourceRef: { kind: "GitRepository", name: "sites" } },
});

const { signal } = new AbortController();
const context = { now: () => new Date(), signal };
const tracker = new CommitTracker({ fetchTip: async () => {}, isAncestor: async () => false }, COMMIT);
const ready = (status: string, reason: string, message = "") => ({ type: "Ready", status, reason, message });

let advance: (milliseconds: number) => void;
beforeEach(() => {
  advance = useManualClock();
});

interface FluxStatus {
  readonly condition: object;
  readonly status?: object;
}

/** @param says what Flux says at so many milliseconds; only requests advance the clock */
async function openFluxStub(says: (at: number) => FluxStatus) {
  const began = performance.now();
  const cluster = await StubApi.open((_, path) => {
    const { condition, status = {} } = says(performance.now() - began);
    advance(400);
    const object = path.includes("/gitrepositories") ? source : kustomization;
    const observed = { ...object, status: { ...status, conditions: [condition] } };
    return { body: path.includes("/sites") ? observed : { items: [observed] } };
  });
  onTestFinished(() => cluster.close());
  return { api: cluster.api };
}

const late = ready("False", "GitOperationFailed", "dial tcp: i/o timeout");
const working = ready("Unknown", "Progressing");
const fetched = { condition: ready("True", "Succeeded"), status: { artifact: { revision: REVISION } } };

it("the wait for a source tolerates one failed fetch, even a late one", async () => {
  const cluster = await openFluxStub((at) =>
    at < 5_500 ? { condition: working } : at < 6_500 ? { condition: late } : fetched,
  );
  const fetching = waitForSource(context, cluster, { source }, tracker);
  await expect(fetching).resolves.toBeUndefined();
});

it("the wait for a source tolerates a Git server that is unreachable for some seconds", async () => {
  const cluster = await openFluxStub((at) => (at < 12_000 ? { condition: late } : fetched));
  await expect(waitForSource(context, cluster, { source }, tracker)).resolves.toBeUndefined();
});

it("a persistent fetch error is reported within seconds, with Flux's message", async () => {
  const began = performance.now();
  const refused = waitForSource(
    context,
    await openFluxStub(() => ({ condition: late })),
    { source },
    tracker,
  );
  await expect(refused).rejects.toMatchObject({
    code: "publish/flux",
    message: expect.stringContaining("i/o timeout"),
  });
  expect(performance.now() - began).toBeLessThan(30_000);
});

const status = { lastAttemptedRevision: REVISION };
const failed = { condition: ready("False", "BuildFailed", "no such file"), status };

it("the wait for a Kustomization succeeds if the second attempt to apply succeeds", async () => {
  const applied = { condition: fetched.condition, status: { lastAppliedRevision: REVISION } };
  const says = (at: number) => (at < 1_000 ? failed : at < 2_000 ? { condition: working, status } : applied);
  const taken = waitForKustomizations(
    context,
    await openFluxStub(says),
    { kustomizations: [kustomization] },
    tracker,
  );
  await expect(taken).resolves.toBeUndefined();
});

it.each([
  ["ReconciliationFailed", "etcdserver: leader changed", "applied"],
  ["BuildFailed", "no such file", "publish/flux"],
])("%s (%s) until Flux retries after 15 s: %s", async (reason, message, outcome) => {
  const cluster = await openFluxStub((at) =>
    at < 15_000
      ? { condition: ready("False", reason, message), status }
      : { condition: fetched.condition, status: { lastAppliedRevision: REVISION } },
  );
  const waiting = waitForKustomizations(context, cluster, { kustomizations: [kustomization] }, tracker);
  expect(
    await waiting.then(
      () => "applied",
      ({ code }: { code: string }) => code,
    ),
  ).toBe(outcome);
});

it("repeated failures to apply are reported, also between two attempts", async () => {
  const cluster = await openFluxStub((at) => (at % 2_000 < 1_000 ? failed : { condition: working, status }));
  const taken = waitForKustomizations(context, cluster, { kustomizations: [kustomization] }, tracker);
  await expect(taken).rejects.toMatchObject({ message: expect.stringContaining("no such file") });
});

it("a source that is not ready is checked again before anything is changed", async () => {
  const remote = { url: URL, branch: "main" };
  const find = async (says: (at: number) => FluxStatus) => {
    const to = { cluster: await openFluxStub(says), signal };
    return waitForFluxSync(to, await readFluxObjects(to.cluster, signal), remote, "a.yaml");
  };
  const found = await find((at) => (at < 1_000 ? { condition: late } : fetched));
  expect(found).toMatchObject({ source: { metadata }, warnings: [] });
  await expect(find(() => ({ condition: late }))).rejects.toMatchObject({
    code: "publish/flux",
    message: expect.stringContaining("is not ready: GitOperationFailed: dial tcp: i/o timeout"),
  });
});
