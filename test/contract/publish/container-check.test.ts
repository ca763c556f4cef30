import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { checkContainer } from "../../../src/features/publish/delivery/container-check.ts";
import { readLiveRelease } from "../../../src/features/publish/delivery/live-release.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { COMMITS, MANIFEST, SITE, World } from "./world.ts";

const deployment = (container: string, sidecar = "") => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  template:
    spec:
      containers: [{ name: web, image: "${SITE.image}:7", ${container} }, ${sidecar}]
`;
const listen = (port: number | string) => `ports: [{ containerPort: ${port} }]`;
const probe = (path: string) => deployment(`livenessProbe: { httpGet: { path: ${path}, port: 8080 } }`);
const gate = (port: string) => deployment(listen(80), `{ name: gate, image: gate, ${listen(port)} }`);

describe.skipIf(!canRunLab)("the container of another pipeline", () => {
  let registry: TestRegistry;
  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry?.close());

  async function check(text: string, pages = ["index.html"]) {
    const world = await World.open(registry);
    onTestFinished(() => world.close());
    await world.remote.commit({ [MANIFEST]: text });
    const delivery = await world.delivery();
    const live = await readLiveRelease(delivery, await delivery.manifests.repository.fetchTip());
    const packed = await world.packed(COMMITS.first, Object.fromEntries(pages.map((path) => [path, "a"])));
    return checkContainer(delivery, live, { ...packed, ports: [8080, 80] });
  }

  it("is refused with a probe whose path only ends that of a page", async () => {
    const pages = ["index.html", "tags/health/index.html"];
    await expect(check(probe("/health"), pages)).rejects.toThrow("/health, which is no page");
  });

  it.each(["/", "/about", "/notes/", "/notes/about/"])(
    "may probe %s of a site with a base path",
    async (path) => {
      expect(await check(probe(path), ["notes/about/index.html", "notes/index.html"])).toEqual([]);
    },
  );

  it("is refused with a mount that adds a server to nginx", async () => {
    const mount = "volumeMounts: [{ name: own, mountPath: /etc/nginx/conf.d/notes.conf, subPath: a }]";
    await expect(check(deployment(mount))).rejects.toThrow("mounts /etc/nginx/conf.d/notes.conf");
  });

  it("is refused with a sidecar on a port that the release opens too", async () => {
    await expect(check(gate("8080"))).rejects.toMatchObject({
      message: expect.stringContaining("container gate on port 8080"),
      hint: expect.stringContaining("another port"),
    });
    expect(await check(gate("4180"))).toEqual([]);
    expect(await check(gate("8080, protocol: UDP"))).toEqual([]);
  });

  it.each([443, 8443])("is not advised to serve plain HTTP on port %i", async (port) => {
    await expect(check(deployment(listen(port)))).rejects.toMatchObject({
      code: "publish/port",
      hint: expect.stringMatching(/^(?!.*castle.lock).*TLS/),
    });
  });
});
