import { expect, it } from "vitest";
import {
  buildDeployment,
  buildFolder,
  buildObject,
  buildRetry,
  labelOwner,
  READY,
  serveObjects,
} from "../../../../test/fixtures/app-cluster.ts";
import { parseProxmoxCastle } from "../../../../test/fixtures/proxmox-castle.ts";
import { listApps } from "./list-apps.ts";

const { castle } = parseProxmoxCastle("registry.lan/castle");
const list = (lists: Parameters<typeof serveObjects>[0]) => listApps(serveObjects(lists), castle, undefined);
const own = (fields: object) => [buildObject("shop/x", labelOwner("shop/store"), fields)];
const FAILED = { conditions: [{ type: "Ready", status: "False", message: "no such chart" }] };

it("lists applications before the platform, also without helm-controller", async () => {
  const kustomizations = [
    buildObject("flux-system/traefik"),
    buildObject("mine/traefik"),
    buildFolder("web"),
  ];
  expect(await list({ kustomizations, deployments: [buildDeployment("web/web", "web")] })).toMatchObject([
    { name: "traefik", namespace: "mine", platform: false },
    { name: "web", namespace: "web", version: "nginx:1.27", state: "ready" },
    { name: "traefik", platform: true },
  ]);
});

it("shows a folder and its release as one row, with addresses of all kinds", async () => {
  const status = { ...READY, history: [{ chartName: "store", chartVersion: "1.2.3" }] };
  const apps = await list({
    kustomizations: [buildFolder("shop")],
    helmreleases: [buildObject("shop/store", labelOwner("shop"), { status })],
    ingresses: own({ spec: { rules: [{}, { host: "a.lan", http: { paths: [{ path: "/ui(/|$)" }] } }] } }),
    httproutes: own({ spec: { hostnames: ["b.lan"] } }),
    ingressroutes: own({ spec: { routes: [{ match: "Host(`c.lan`) && !PathPrefix(`/admin`)" }] } }),
    services: own({
      spec: { ports: [{ port: 22 }] },
      status: { loadBalancer: { ingress: [{ ip: "10.0.0.9" }] } },
    }),
  });
  const addresses = ["https://a.lan/ui", "https://b.lan/", "https://c.lan/", "10.0.0.9:22"];
  expect(apps).toMatchObject([{ name: "shop", version: "store@1.2.3", addresses }]);
});

it.each([
  ["not ready", {}, {}],
  ["not ready", {}, { readyReplicas: 1, replicas: 2, updatedReplicas: 1 }],
  ["failed", { status: FAILED }, {}],
  ["failed", { status: buildRetry() }, undefined],
  ["applying", { status: buildRetry("main@sha1:2") }, undefined],
  ["suspended", { spec: { suspend: true } }, undefined],
  ["applying", { status: {} }, undefined],
])("is %s with %j and the workload %j", async (state, fields, status) => {
  const deployments = [buildDeployment("web/web", "web", status)];
  expect(await list({ kustomizations: [buildFolder("web", fields)], deployments })).toMatchObject([
    { state },
  ]);
});

it("is not ready if its certificate has failed", async () => {
  const certificates = [
    buildObject("web/tls", labelOwner("web"), { status: { lastFailureTime: "2026-01-01T00:00:00Z" } }),
  ];
  expect(await list({ kustomizations: [buildFolder("web")], certificates })).toMatchObject([
    { state: "not ready" },
  ]);
});

it("quotes Helm's error after a rollback", async () => {
  const conditions = [
    { type: "Ready", status: "False", reason: "RollbackSucceeded", message: "rolled back" },
    { type: "Released", status: "False", message: "field is immutable" },
  ];
  const helmreleases = [buildObject("a/b", {}, { status: { conditions } })];
  expect(await list({ helmreleases })).toMatchObject([{ state: "failed", message: "field is immutable" }]);
});

it("gives a release a minute to get its chart", async () => {
  const helmreleases = [Date.now(), 0].map((time, index) => {
    const condition = {
      ...FAILED.conditions[0],
      reason: "SourceNotReady",
      lastTransitionTime: new Date(time).toISOString(),
    };
    return buildObject(`a/r${index}`, {}, { status: { conditions: [condition] } });
  });
  expect(await list({ helmreleases })).toMatchObject([{ state: "applying" }, { state: "failed" }]);
});

it("shows the release that lists the folders only when it fails", async () => {
  const id = "flux-system/castle-apps";
  expect(await list({ helmreleases: [buildObject(id, {}, { status: READY })] })).toEqual([]);
  expect(await list({ helmreleases: [buildObject(id, {}, { status: FAILED })] })).toMatchObject([
    { message: "no such chart" },
  ]);
});

it("needs no more requests for thirty applications than for none", async () => {
  const none = serveObjects({});
  const many = serveObjects({
    kustomizations: Array.from({ length: 30 }, (_, index) => buildFolder(`a${index}`)),
  });
  await listApps(none, castle, undefined);
  expect(await listApps(many, castle, undefined)).toHaveLength(30);
  expect(many.paths).toEqual(none.paths);
});
