import { expect, it, onTestFinished } from "vitest";
import { INGRESS, platformCastle } from "../../../test/fixtures/examination/platform.ts";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { componentNames } from "../../manifests/platform/components.ts";
import { readPlatformStatus } from "./status.ts";

const castle = { ...platformCastle(), sites: [] };
const [OLD, NEW] = ["main@sha1:01", "main@sha1:02"];
const FETCHED = "2026-12-27T08:00:00Z";

const ready = (status: string, reason: string) => ({ conditions: [{ type: "Ready", status, reason }] });
const succeeded = ready("True", "ReconciliationSucceeded");
const progressing = ready("Unknown", "Progressing");
const history = (...results: string[]) => ({
  history: results.map((lastReconciledStatus) => ({ lastReconciledStatus })),
});

/** All sources have the new revision, and all components but traefik have applied it. */
async function readStatus({ traefik = {}, source = succeeded, suspend = false, seconds = 5 }) {
  const list = (describe: (name: string) => object) => ({
    body: {
      items: componentNames(castle).map((name) => ({
        metadata: { name, namespace: "flux-system" },
        ...describe(name),
      })),
    },
  });
  const stub = await StubApi.open((_, path) => {
    if (path.includes("/gitrepositories")) {
      const artifact = { revision: NEW, lastUpdateTime: FETCHED };
      return list(() => ({ spec: { url: "https://git.lan/k8s.git" }, status: { artifact, ...source } }));
    }
    if (path.includes("/kustomizations")) {
      return list((name) => ({
        spec: { sourceRef: { kind: "GitRepository", name }, suspend },
        status: {
          ...succeeded,
          ...(name === "traefik" ? { lastAppliedRevision: OLD, ...traefik } : { lastAppliedRevision: NEW }),
        },
      }));
    }
    return { body: { items: [], status: { loadBalancer: { ingress: [{ ip: INGRESS }] } } } };
  });
  onTestFinished(() => stub.close());
  const now = new Date(Date.parse(FETCHED) + seconds * 1_000);
  const { signal } = new AbortController();
  const api = new KubernetesApi(stub.kubeconfig);
  const { healthy, components } = await readPlatformStatus(castle, api, { now, signal }).finally(() =>
    api.close(),
  );
  return { healthy, ...components.find(({ name }) => name === "traefik") };
}

it.each([
  ["has not started on a new revision", {}],
  ["applies a new revision", { traefik: progressing }],
  ["stores a new revision", { source: progressing }],
  ["waits for a dependency", { traefik: ready("False", "DependencyNotReady") }],
  ["has recovered before", { traefik: history("ReconciliationSucceeded", "HealthCheckFailed") }],
])("the platform is healthy while Flux %s", async (_, flux) => {
  expect(await readStatus(flux)).toMatchObject({ healthy: true, ready: false, applying: true });
});

it.each([
  ["has failed", { traefik: ready("False", "BuildFailed") }],
  ["is retried after a failure", { traefik: { ...progressing, ...history("HealthCheckFailed") } }],
  ["was never applied", { traefik: { ...progressing, lastAppliedRevision: undefined } }],
  ["is suspended at an older revision", { suspend: true }],
  ["is still at an older revision after Flux' timeout", { seconds: 181 }],
])("the platform is not healthy if a component %s", async (_, flux) => {
  expect(await readStatus(flux)).toMatchObject({ healthy: false, ready: false, applying: false });
});

it("the platform is not healthy if the repository cannot be fetched", async () => {
  expect(await readStatus({ source: ready("False", "AuthenticationFailed") })).toMatchObject({
    healthy: false,
  });
});

it("a component is not ready while Flux repeats its failed health check", async () => {
  const failed = { lastReconciledStatus: "HealthCheckFailed", metadata: { revision: NEW } };
  const traefik = { ...progressing, lastAppliedRevision: NEW, lastAttemptedRevision: NEW, history: [failed] };
  expect(await readStatus({ traefik })).toMatchObject({ healthy: false, ready: false, applying: false });
});
