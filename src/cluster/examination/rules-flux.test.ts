import { expect, test } from "vitest";
import {
  application,
  crashed,
  diagnoseObjects,
  notReady,
  pod,
  warning,
} from "../../../test/fixtures/examination/application.ts";
import { object } from "../../../test/fixtures/examination/platform.ts";

const namespace = "shop";
const FAILED = "Helm upgrade failed for release shop/web with chart web@1.0.0:";
const TIMEOUT = "timeout waiting for: [Deployment/shop/web status: 'InProgress']";
const INSTALLING = { ...notReady("Progressing", "Running 'install' action", 90), status: "Unknown" };

function release(name: string, conditions: readonly object[] | undefined, spec: object = {}) {
  return object({
    apiVersion: "helm.toolkit.fluxcd.io/v2",
    kind: "HelmRelease",
    name,
    namespace,
    labels: {
      "kustomize.toolkit.fluxcd.io/name": "app-shop",
      "kustomize.toolkit.fluxcd.io/namespace": "flux-system",
    },
    spec,
    status: { conditions, helmChart: `shop/shop-${name}` },
  });
}

function source(kind: string, name: string, spec: object, conditions?: readonly object[]) {
  return object({
    apiVersion: "source.toolkit.fluxcd.io/v1",
    kind,
    name,
    namespace,
    spec,
    status: { conditions },
  });
}

const withChart = (name: string, reason: string, message: string, seconds?: number) => [
  release(name, [notReady("SourceNotReady", `HelmChart 'shop/shop-${name}' is not ready`, seconds)]),
  source("HelmChart", `shop-${name}`, { sourceRef: { kind: "HelmRepository", name: "charts" } }, [
    notReady(reason, message, seconds),
  ]),
];
const withoutIndex = (name: string, seconds?: number) =>
  withChart(name, "NoSourceArtifact", "no artifact available for HelmRepository source 'charts'", seconds);
const rolledBack = (error: string) =>
  release("web", [
    {
      type: "Stalled",
      status: "True",
      reason: "RetriesExceeded",
      message: "Failed to upgrade after 2 attempt(s)",
    },
    notReady("RollbackSucceeded", "Helm rollback to previous release shop/web.v1 succeeded"),
    { ...notReady("UpgradeFailed", `${FAILED} ${error}`), type: "Released" },
  ]);
const dependent = (name: string, on: string, message = `dependency 'shop/${on}' is not ready`) =>
  release(name, [notReady("DependencyNotReady", message)], { dependsOn: [{ name: on }] });

test.each([
  [
    "add the source",
    withChart("web", "SourceUnavailable", 'HelmRepository.source.toolkit.fluxcd.io "charts" not found', 5),
  ],
  ["chart's name", withChart("web", "InvalidChartReference", "no chart name found")],
  [
    "choose a version",
    withChart("web", "InvalidChartReference", "no 'web' chart with version matching '9' found"),
  ],
  ["valid credentials", withChart("web", "ChartPullError", "401 Unauthorized")],
  ["correct the values", [rolledBack("execution error at (web/templates/web.yaml:4:9): host is required")]],
  ["valuesFrom", [release("web", [notReady("ValuesError", 'secrets "values" not found')])]],
  ["spec.timeout", [rolledBack(TIMEOUT)]],
  [
    "spec.timeout",
    [rolledBack("client rate limiter Wait returned an error: rate: Wait(n=1) would exceed context deadline")],
  ],
  ["spec.timeout", [rolledBack("context deadline exceeded")]],
  ["spec.timeout", [rolledBack("context canceled")]],
  ["add the dependency", [dependent("web", "db", 'helmreleases.helm.toolkit.fluxcd.io "db" not found')]],
  ["cycle", [dependent("web", "db"), dependent("db", "web")]],
  ["check that helm-controller is running", [release("web", undefined), release("db", undefined)]],
])("a failed HelmRelease is one finding: %s", (fix, objects) => {
  expect(diagnoseObjects(...objects)).toMatchObject([
    { disease: "helm-release", object: "HelmRelease shop/web", fix: expect.stringContaining(fix) },
  ]);
});

test.each([
  ["SOPS key", "BuildFailed", "decryption failed for 'Secret.v1/login': cannot get sops data key"],
  ["that Namespace", "ReconciliationFailed", 'Service/shop/web not found: namespaces "shop" not found'],
  ["metadata.namespace", "ReconciliationFailed", "Service/web namespace not specified"],
  [
    "helm-controller",
    "ReconciliationFailed",
    'no matches for kind "HelmRelease" in version "helm.toolkit.fluxcd.io/v2"',
  ],
])("a failed Kustomization names its folder and the fix: %s", (fix, reason, message) => {
  const [found] = diagnoseObjects(application(notReady(reason, message)));
  expect(found?.fix).toContain(fix);
  expect(found?.evidence).toContain("application shop: folder apps/shop in Git");
});

test.each([
  ["is reported while Flux retries", 60, ["it is not Ready: BuildFailed: invalid YAML"]],
  ["is forgotten after a push", 5, []],
])("a Kustomization's last error %s", (_, fetched, messages) => {
  const repository = object({
    apiVersion: "source.toolkit.fluxcd.io/v1",
    kind: "GitRepository",
    name: "home",
    namespace,
    spec: {},
    status: {
      artifact: { revision: "main" },
      conditions: [{ ...notReady("Succeeded", "", fetched), status: "True" }],
    },
  });
  const retrying = application({ type: "Ready", status: "Unknown", reason: "Progressing" });
  const found = diagnoseObjects(repository, retrying, warning(retrying, "BuildFailed", "invalid YAML"));
  expect(found.map(({ message }) => message)).toEqual(messages);
});

const deployment = object({
  kind: "Deployment",
  name: "web",
  namespace,
  labels: { "helm.toolkit.fluxcd.io/name": "web" },
});

test("a crash explains every layer that waits for it", () => {
  const unhealthy = application(notReady("HealthCheckFailed", "health check failed after 5m"));
  expect(
    diagnoseObjects(unhealthy, rolledBack(TIMEOUT), dependent("cart", "web"), deployment, pod(crashed())),
  ).toMatchObject([
    {
      disease: "crash-loop",
      application: "shop",
      evidence: expect.arrayContaining(["application shop: folder apps/shop in Git"]),
      symptoms: ["Kustomization flux-system/app-shop", "HelmRelease shop/web", "HelmRelease shop/cart"],
    },
  ]);
});

test("a crash does not hide an error in the values", () => {
  const found = diagnoseObjects(
    rolledBack("values don't meet the specifications"),
    deployment,
    pod(crashed()),
  );
  expect(found.map(({ disease }) => disease)).toEqual(["helm-release", "crash-loop"]);
});

test("one unreachable repository explains thirty releases", () => {
  const releases = Array.from({ length: 30 }, (_, index) => withoutIndex(`web-${index}`)).flat();
  const repository = source("HelmRepository", "charts", {}, [notReady("Failed", "dial tcp: no such host")]);
  expect(diagnoseObjects(repository, ...releases)).toMatchObject([
    { object: "HelmRepository shop/charts", symptoms: { length: 30 } },
  ]);
});

test.each([
  ["waits for its first index", withoutIndex("web", 5)],
  ["waits for a dependency that is being installed", [dependent("web", "db"), release("db", [INSTALLING])]],
  ["queues behind another release", [release("web", undefined), release("db", [INSTALLING])]],
  ["never gets a status", [source("HelmRepository", "charts", { type: "oci" })]],
])("no finding for an object that %s", (_, objects) => expect(diagnoseObjects(...objects)).toEqual([]));
