import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { serveObjects } from "../../../test/fixtures/app-cluster.ts";
import { parseProxmoxCastle } from "../../../test/fixtures/proxmox-castle.ts";
import { metadataShape } from "../../clients/kubernetes/model/meta.ts";
import { serverCertificate } from "../../lab/hypervisor/certificate.ts";
import { listenOnLoopback } from "../../lab/lan/loopback.ts";
import { waitForAnswer } from "./wait-for-answer.ts";

const GO_404 = "404 page not found\n";
const folder = await mkdtemp(join(tmpdir(), "castle-answer-"));
const { certificate, key } = await serverCertificate(folder, "DNS:shop.lan");
await rm(folder, { recursive: true });

/** One attempt at an ingress with this response. @param direct the status at the application's Service */
async function visit(status: number, body: string, direct = 200, host = "shop.lan") {
  const ingress = createServer({ cert: certificate, key }, (_, response) =>
    response.writeHead(status).end(body),
  );
  const port = await listenOnLoopback(ingress, 0);
  onTestFinished(() => void ingress.close());
  const run = {
    api: {
      ...serveObjects({}),
      fetch: async () => ({ status: direct, headers: {}, bytes: Buffer.from(body) }),
    },
    infrastructure: { roots: certificate, reach: async () => ({ host: "127.0.0.1", port }) },
    castle: parseProxmoxCastle("registry.lan/castle").castle,
    name: "shop",
    folder: "apps/shop",
    report: () => {},
    timeout: 0,
    signal: new AbortController().signal,
  };
  return waitForAnswer(
    run,
    { url: `https://${host}/`, metadata: metadataShape.parse({ name: "shop" }) },
    { service: "shop", port: 80 },
  );
}

it.each([200, 302, 401, 404])("accepts the application's %i", async (status) => {
  expect(await visit(status, "page")).toBe(status);
});

it("distinguishes Traefik's 404 from an identical 404 of the application", async () => {
  await expect(visit(404, GO_404)).rejects.toThrow("Traefik has no route");
  expect(await visit(404, GO_404, 404)).toBe(404);
});

it("accepts neither a 503 nor the certificate of another host", async () => {
  await expect(visit(503, "no available server")).rejects.toThrow("HTTP 503");
  await expect(visit(200, "page", 200, "other.lan")).rejects.toThrow("altnames");
});
