import { expect, it, onTestFinished } from "vitest";
import { serveOnLoopback } from "../../../test/fixtures/loopback-server.ts";
import { memoryStore } from "../../../test/fixtures/memory-store.ts";
import { parseProxmoxCastle } from "../../../test/fixtures/proxmox-castle.ts";
import { refusal, StubApi } from "../../../test/fixtures/stub-api.ts";
import { RegistryClient } from "../../clients/registry/registry-client.ts";
import type { Report } from "../../support/journal/step.ts";
import { monitoring } from "../../manifests/platform/monitoring/monitoring.ts";
import { platformImages } from "../../manifests/platform/components.ts";
import { SourceObjects } from "../../manifests/platform/sources.ts";
import { vipWarden } from "../../clients/talos/vip-warden.ts";
import { omitMissingImages } from "./missing-images.ts";

const { castle: spec, infrastructure } = parseProxmoxCastle(
  "registry.lan/tazlab",
  "monitoring: { prometheus: true }",
);

/** @param status the registry's response for an image */
async function omit({ castle = spec, hasParts = false, status = 404, cluster = "new", isPushing = true }) {
  const { url, requests } = await serveOnLoopback((_, response) => {
    response.writeHead(status, { "docker-content-digest": "sha256:0" }).end();
  });
  const items = ["vip-warden", "exporter"].map((name) => ({
    spec: {
      containers: [{ image: `registry.lan/${cluster === "without them" ? "other" : "tazlab"}/${name}:v1` }],
    },
    status: { containerStatuses: [{ imageID: cluster === "failing to pull" ? "" : "sha256:0" }] },
  }));
  const stub = await StubApi.open(() =>
    cluster === "down" ? refusal(500, "no leader") : { body: { items } },
  );
  onTestFinished(() => stub.close());
  const registry = new RegistryClient({ endpoint: url, attempts: 1 });
  const warnings: Parameters<Report>[0][] = [];
  const report: Report = (event) => {
    warnings.push(event);
  };
  const run = await omitMissingImages({
    castle,
    infrastructure: { ...infrastructure, api: async () => [{ host: "127.0.0.1", port: stub.port }] as const },
    store: memoryStore(new Map(cluster === "new" ? [] : [["kubeconfig", stub.kubeconfig]])),
    imageSources: { hasPart: async () => hasParts, openRegistry: async () => registry },
    ownImages: isPushing ? { registry, layouts: new Map() } : undefined,
    report,
    signal: new AbortController().signal,
  });
  return { castle: run.castle, warnings, requests };
}

it.each([
  {},
  { cluster: "without them" },
  { cluster: "failing to pull" },
  { cluster: "without them", status: 503, isPushing: false },
])("omits vip-warden, the exporter and its alert if their images are unavailable: %j", async (given) => {
  const { castle, warnings } = await omit(given);
  expect(vipWarden(castle)).toEqual([]);
  const input = { castle, images: platformImages(castle), sources: new SourceObjects({}) };
  const manifests = JSON.stringify(monitoring.render({ ...input, context: { repository: { url: "" } } }));
  expect(manifests).toContain("EtcdQuorumLost");
  expect(manifests).not.toMatch(/tazlab\/exporter|MonitoringBlind/);
  expect(warnings).toMatchObject(
    ["vip-warden", "exporter"].map((name) => ({
      message: expect.stringContaining(`${name} is not installed`),
      hint: expect.stringContaining("install Go"),
    })),
  );
});

it.each([
  { status: 200 },
  { cluster: "running them" },
  { cluster: "failing to pull", status: 503 },
  { cluster: "down", status: 503, isPushing: false },
])("keeps what another operator has installed: %j", async (given) => {
  const { castle, warnings } = await omit(given);
  expect({ castle, warnings }).toEqual({ castle: spec, warnings: [] });
});

it.each([{ hasParts: true }, { isPushing: false }])("does not ask the registry: %j", async (given) => {
  expect(await omit(given)).toEqual({ castle: spec, warnings: [], requests: [] });
});

it("stops if neither the registry nor the cluster answers", async () => {
  await expect(omit({ cluster: "down", status: 503 })).rejects.toMatchObject({ code: "image/registry-busy" });
});

it("keeps a warden image that the spec names", async () => {
  const network = { ...spec.network, vipWarden: "registry.lan/mine/warden:v2" };
  expect((await omit({ castle: { ...spec, network } })).castle.network).toEqual(network);
});
