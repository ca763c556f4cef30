import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { describePlaceholder } from "../../../src/cluster/config/platform-inputs.ts";
import { createPublishHost } from "../../../src/features/publish/publish-target.ts";
import { parseImageName } from "../../../src/clients/registry/image-name.ts";
import { homeOf } from "../../../src/formats/home/paths.ts";
import { pushPlaceholder } from "../../../src/cluster/platform/prepare-platform.ts";
import { resolveSiteBase } from "../../../src/features/publish/build-release.ts";
import { findHugo } from "../../../src/features/publish/build/find-hugo.ts";
import { pinSite } from "../../../src/features/publish/lock/pin-site.ts";
import { readBaseImage } from "../../../src/clients/registry/base-image.ts";
import { versions } from "../../../src/support/versions.ts";
import { fakeTerminal } from "../../fixtures/cli-context.ts";
import { canRunLab, partsStore } from "../../fixtures/parts.ts";
import { parseProxmoxCastle } from "../../fixtures/proxmox-castle.ts";
import { openRegistry, REGISTRY_LOGIN, type TestRegistry } from "../../fixtures/registry.ts";
import { mirrorOfficialBase, OFFICIAL_BASE } from "../../fixtures/site-base.ts";
import { StubApi } from "../../fixtures/stub-api.ts";

const IMAGE = "registry.lan/tazlab/blog";
const { castle } = parseProxmoxCastle(
  "registry.lan/tazlab",
  `sites: [{ name: blog, host: blog.tazlab.net, source: ., image: ${IMAGE} }]`,
);

describe.skipIf(!canRunLab)("the official base, from a mirror, on a machine without parts", () => {
  let registry: TestRegistry;
  let folder: string;
  let digests: Awaited<ReturnType<typeof mirrorOfficialBase>>;

  beforeEach(async () => {
    registry = await openRegistry({ isPrivate: true });
    folder = await mkdtemp(join(tmpdir(), "castle-official-"));
    await writeFile(join(folder, "hugo.toml"), "");
    digests = await mirrorOfficialBase(registry.client, folder);
  });
  afterEach(async () => {
    await registry.close();
    await rm(folder, { recursive: true });
  });

  function createContext(password: string = REGISTRY_LOGIN.password) {
    const mirror = `http://${REGISTRY_LOGIN.username}:${password}@${registry.host}`;
    return fakeTerminal({ cwd: folder, env: { HOME: folder, PATH: folder, CASTLE_MIRROR: mirror } }).context;
  }
  const pin = () => pinSite(createPublishHost(createContext(), castle), folder);
  const resolve = (base: string) =>
    resolveSiteBase(
      createPublishHost(createContext(), castle),
      { registry: registry.client, image: parseImageName(IMAGE) },
      base,
    );

  it("is pinned for a Proxmox cluster's nodes, and stays until its line is removed", async () => {
    const { lock, path, text } = await pin();
    expect(lock).toMatchObject({ base: `${OFFICIAL_BASE}@${digests.amd64}`, hugo: versions.hugo.slice(1) });
    const { amd64 } = await mirrorOfficialBase(registry.client, folder, "2");
    expect((await pin()).same).toBe(true);
    await writeFile(path, text.replace(/^base: .*$/m, "remote: [fonts.lan]"));
    expect((await pin()).lock).toEqual({ ...lock, base: `${OFFICIAL_BASE}@${amd64}`, remote: ["fonts.lan"] });
  });

  it.each([
    [["arm64"], "arm64"],
    [["arm64", "amd64"], "amd64"],
    [[], "amd64"],
  ] as const)("without a cluster spec, for the nodes %j, is %s", async (nodes, expected) => {
    const items = nodes.map((architecture) => ({ status: { nodeInfo: { architecture } } }));
    const cluster = await StubApi.open(() => ({ status: items.length === 0 ? 403 : 200, body: { items } }));
    onTestFinished(() => cluster.close());
    const { lock } = await pinSite(createPublishHost(createContext(), undefined), folder, cluster.api);
    expect(lock.base).toBe(`${OFFICIAL_BASE}@${digests[expected]}`);
  });

  it("is refused if the nodes cannot run it", async () => {
    await expect(resolve(`${OFFICIAL_BASE}@${digests.arm64}`)).rejects.toThrow(
      "it is for arm64, but the nodes are amd64",
    );
  });

  it("does not replace castle's own base in a lock", async () => {
    const base = `castle.local/nginx-base@sha256:${"ab".repeat(32)}`;
    await writeFile(join(folder, "castle.lock"), `layout: 1\nbase: ${base}\nbuild: none\n`);
    expect((await pin()).lock.base).toBe(base);
    await expect(resolve(base)).rejects.toMatchObject({
      hint: expect.stringContaining("castle parts build"),
    });
  });

  it("is named in the error of a mirror, without the password", async () => {
    const pinning = pinSite(createPublishHost(createContext("mistyped"), castle), folder);
    await expect(pinning).rejects.toThrow(`Cannot pull the base image ${OFFICIAL_BASE}`);
    await expect(pinning).rejects.toMatchObject({ message: expect.not.stringContaining("mistyped") });
  });

  it("says how to get Hugo if the mirror does not have it", async () => {
    const { environment, provideHugo } = createPublishHost(createContext(), castle);
    await expect(findHugo(versions.hugo.slice(1), environment, provideHugo)).rejects.toMatchObject({
      code: "build/hugo-missing",
      message: expect.stringContaining(registry.host),
      hint: expect.stringContaining("on PATH"),
    });
  });

  it("carries the placeholder, which stays when the tag moves", async () => {
    const context = createContext();
    const run = { castle, home: homeOf(folder, castle.name), signal: context.signal };
    const push = async () => {
      await pushPlaceholder(run, describePlaceholder(context, castle, partsStore), registry.client);
      return registry.client.digest("tazlab/placeholder", "v1");
    };
    const digest = await push();
    expect(await readBaseImage(join(run.home.images, "tazlab/placeholder"))).toMatchObject({
      digest,
      document: {
        architecture: "amd64",
        config: { Entrypoint: ["/docker-entrypoint.sh"], Cmd: ["nginx", "-g", "daemon off;"] },
      },
    });
    await mirrorOfficialBase(registry.client, folder, "2");
    expect(await push()).toBe(digest);
  });
});
