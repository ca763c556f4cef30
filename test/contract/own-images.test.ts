import { tmpdir } from "node:os";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { resolveCastleImages } from "../../src/cluster/config/platform-inputs.ts";
import { pushOwnImages } from "../../src/cluster/up/own-images.ts";
import { fakeTerminal } from "../fixtures/cli-context.ts";
import { canRunLab, partsStore } from "../fixtures/parts.ts";
import { serveOnLoopback } from "../fixtures/loopback-server.ts";
import { parseProxmoxCastle } from "../fixtures/proxmox-castle.ts";
import { openRegistry, type TestRegistry } from "../fixtures/registry.ts";

/** What no public registry has, on its way to the nodes of a Proxmox cluster. */
describe.skipIf(!canRunLab)("castle's own images and a Proxmox cluster's registry", () => {
  let registry: TestRegistry;

  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry.close());

  async function images(folder: string) {
    const { castle, infrastructure } = parseProxmoxCastle(`${registry.host}/${folder}`);
    const { context } = fakeTerminal({ cwd: tmpdir() });
    const found = await resolveCastleImages(context, castle, infrastructure, partsStore);
    if (found === undefined) throw new Error("no images");
    return { castle, found };
  }

  it("are pushed under the names that manifests and machine configurations use, once", async () => {
    const { castle, found } = await images("tazlab");
    expect([...found.layouts.keys()].sort()).toEqual([castle.network.vipWarden]);
    expect((await pushOwnImages(found)).detail).toMatch(/^pushed /);
    expect(await registry.client.digest("tazlab/vip-warden", "v1")).toMatch(/^sha256:/);
    expect(await pushOwnImages(found)).toEqual({ detail: "up to date" });
  });

  it("go over plain HTTP to a registry that --insecure-registry names", async () => {
    const { url, requests } = await serveOnLoopback((_, response) => response.writeHead(404).end());
    // A short form of 127.0.0.1, which castle does not treat as the loopback.
    const host = `127.1:${new URL(url).port}`;
    const { castle, infrastructure } = parseProxmoxCastle(`${host}/tazlab`);
    const ask = async (insecureRegistries: string[]) => {
      const { context } = fakeTerminal({ cwd: tmpdir(), insecureRegistries });
      const found = await resolveCastleImages(context, castle, infrastructure, partsStore);
      return found?.registry.digest("tazlab/vip-warden", "v1");
    };
    await expect(ask([])).rejects.toMatchObject({ code: "image/registry-unreachable" });
    await ask([host]);
    expect(requests.map((request) => request.url)).toEqual(["/v2/tazlab/vip-warden/manifests/v1"]);
  });

  it("fail with an error that names the registry if it does not respond", async () => {
    const { found } = await images("tazlab");
    const gone = await openRegistry();
    await gone.close();
    await expect(pushOwnImages({ ...found, registry: gone.client })).rejects.toMatchObject({
      code: "image/registry-unreachable",
      message: expect.stringContaining(gone.host),
    });
  });
});
