import { expect, it } from "vitest";
import { findImage } from "../../../clients/git/edit/image-edit.ts";
import type { PackedRelease } from "../release.ts";
import { checkContainer } from "./container-check.ts";
import type { Delivery } from "./delivery.ts";
import type { LiveRelease } from "./live-release.ts";

const IMAGE = "registry.lan/notes";
/** Its registry has an image that castle did not build. */
const delivery = {
  image: { repository: "notes" },
  registry: { manifest: async () => ({ bytes: Buffer.from("{}") }) },
} as unknown as Delivery;

function takeOver(container: string, { sidecar = "", ports = [80], pages = ["index.html"] } = {}) {
  const declared = ports.map((port) => `{ containerPort: ${port} }`).join();
  const text = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: notes }
spec:
  template:
    spec:
      containers: [{ name: web, image: "${IMAGE}:7", ports: [${declared}], ${container} }, ${sidecar}]
`;
  const files = [{ path: "notes.yaml", bytes: Buffer.from(text) }];
  const place = findImage(files, { name: IMAGE, isOurs: (name) => name === IMAGE });
  const release = { tag: "notes-1", ports: [8080, 80], lowPorts: [], files: pages.map((path) => ({ path })) };
  const live = { place, files, tag: "7" };
  return checkContainer(delivery, live as unknown as LiveRelease, release as unknown as PackedRelease);
}

const probe = (path: string) => `livenessProbe: { httpGet: { path: ${path}, port: 80 } }`;

it("refuses a probe whose path only ends that of a page", async () => {
  const pages = ["index.html", "tags/health/index.html"];
  await expect(takeOver(probe("/health"), { pages })).rejects.toThrow("/health, which is no page");
});

it.each(["/", "/about", "/notes/", "/notes/about/"])(
  "accepts a probe for %s with a base path",
  async (path) => {
    const pages = ["notes/about/index.html", "notes/index.html"];
    expect(await takeOver(probe(path), { pages })).toEqual([]);
  },
);

it("refuses a mount that adds a server to nginx", async () => {
  await expect(
    takeOver("volumeMounts: [{ name: own, mountPath: /etc/nginx/conf.d/notes.conf, subPath: a }]"),
  ).rejects.toThrow("mounts /etc/nginx/conf.d/notes.conf");
});

const gate = (port: string) => ({
  sidecar: `{ name: gate, image: gate, ports: [{ containerPort: ${port} }] }`,
});

it("refuses a sidecar on a port that the release opens too", async () => {
  await expect(takeOver("", gate("8080"))).rejects.toMatchObject({
    message: expect.stringContaining("container gate on port 8080"),
    hint: expect.stringContaining("another port"),
  });
  expect(await takeOver("", gate("4180"))).toEqual([]);
  expect(await takeOver("", gate("8080, protocol: UDP"))).toEqual([]);
});

it.each([443, 8443])("does not suggest plain HTTP on port %i", async (port) => {
  await expect(takeOver("", { ports: [port] })).rejects.toMatchObject({
    code: "publish/port",
    hint: expect.stringMatching(/^(?!.*castle.lock).*TLS/),
  });
});
