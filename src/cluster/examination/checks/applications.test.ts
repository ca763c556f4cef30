import { expect, it } from "vitest";
import { buildRetry } from "../../../../test/fixtures/app-cluster.ts";
import { object, platformExamination } from "../../../../test/fixtures/examination/platform.ts";
import { clusterState } from "../examine/cluster.ts";
import { judgeHealth, splitByApplication } from "../health.ts";
import { APP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

const ownedBy = (tool: string, name: string) => ({
  [`${tool}.toolkit.fluxcd.io/name`]: name,
  [`${tool}.toolkit.fluxcd.io/namespace`]: "flux-system",
});
const failed = (type: string, lastTransitionTime = "2020-01-01T00:00:00Z") => ({
  status: {
    conditions: [{ type, status: "False", reason: "Failed", message: "the cause", lastTransitionTime }],
  },
});
const flux = { namespace: "flux-system", spec: {} };
const folder = {
  ...flux,
  apiVersion: "kustomize.toolkit.fluxcd.io/v1",
  kind: "Kustomization",
  name: "app-shop",
  metadata: { annotations: { [APP_ANNOTATION]: "shop" } },
};
const release = {
  ...flux,
  apiVersion: "helm.toolkit.fluxcd.io/v2",
  kind: "HelmRelease",
  name: "db",
  labels: ownedBy("kustomize", "app-shop"),
};
const own = { name: "one", namespace: "kube-system", labels: ownedBy("helm", "db") };
const deployment = { ...own, kind: "Deployment", spec: {}, status: {} };
const webhook = (failurePolicy: string, service = { namespace: "shop", name: "gone" }) => ({
  ...own,
  kind: "ValidatingWebhookConfiguration",
  webhooks: [
    { name: "check.shop", failurePolicy, clientConfig: { service }, rules: [{ resources: ["pods"] }] },
  ],
});

function listFailing(added: Parameters<typeof object>[0]): readonly string[] {
  const examination = platformExamination({
    objects: (all) => [...all, ...[added, folder, release].map(object)],
  });
  const state = clusterState({ version: "", objects: [object(added)], unread: new Map() });
  const { cluster } = examination;
  if (cluster.unreachable !== undefined || state.unreachable !== undefined)
    throw new Error("the cluster answers");
  const workloads = [...cluster.workloads, ...state.workloads];
  const { checks } = judgeHealth({ ...examination, cluster: { ...cluster, workloads } });
  return splitByApplication(checks).flatMap(({ id, verdict }) => (verdict === "healthy" ? [] : [id]));
}

it.each([
  ["a failed Kustomization", { ...folder, ...failed("Ready") }, ["applications/shop"]],
  [
    "a Kustomization that repeats its health checks",
    { ...folder, status: buildRetry() },
    ["applications/shop"],
  ],
  ["a failed HelmRelease", { ...release, ...failed("Ready") }, ["applications/shop"]],
  ["a suspended HelmRelease", { ...release, ...failed("Ready"), spec: { suspend: true } }, []],
  ["a Deployment in kube-system", deployment, ["workloads/shop"]],
  [
    "a Deployment of the platform",
    { ...deployment, labels: { "app.kubernetes.io/part-of": "castle" } },
    ["workloads"],
  ],
  [
    "a load balancer without an address",
    { ...own, kind: "Service", spec: { type: "LoadBalancer" } },
    ["load-balancers/shop"],
  ],
  ["a stuck Certificate", { ...own, kind: "Certificate", ...failed("Ready") }, ["applications/shop"]],
  [
    "a new Certificate",
    { ...own, kind: "Certificate", ...failed("Ready", platformExamination().at.toISOString()) },
    [],
  ],
  ["a dead API service", { ...own, kind: "APIService", ...failed("Available") }, ["applications/shop"]],
  ["a dead webhook", webhook("Fail"), ["applications/shop"]],
  ["a dead webhook that Kubernetes ignores", webhook("Ignore"), []],
  ["a webhook with a ready pod", webhook("Fail", { namespace: "kube-system", name: "kube-dns" }), []],
])("the expected checks fail for %s", (_, added, ids) => {
  expect(listFailing(added)).toEqual(ids);
});
