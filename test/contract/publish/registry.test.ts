import { chmod, mkdir, writeFile } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import { Agent } from "undici";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { parseImageName, registryEndpoint } from "../../../src/clients/registry/image-name.ts";
import { findCredentials } from "../../../src/clients/registry/registry-credentials.ts";
import { RegistryClient } from "../../../src/clients/registry/registry-client.ts";
import { publish } from "../../../src/features/publish/publish.ts";
import { Secret } from "../../../src/support/secret.ts";
import { canRunLab } from "../../fixtures/parts.ts";
import { faultResponse } from "../../fixtures/registry-front.ts";
import { openRegistry, type TestRegistry } from "../../fixtures/registry.ts";
import { COMMITS, tagOf, World } from "./world.ts";
import type { Receipt } from "../../../src/features/publish/documents.ts";

async function authFile(folder: string, content: object): Promise<string> {
  const path = join(folder, "auth.json");
  await writeFile(path, JSON.stringify(content));
  return path;
}

describe.skipIf(!canRunLab)("a release to a registry", () => {
  let registry: TestRegistry;
  let world: World;
  const stays = "is not live and nothing was changed: blog-0000000 stays live";

  beforeAll(async () => {
    registry = await openRegistry();
  });
  afterAll(() => registry?.close());
  beforeEach(async () => {
    world = await World.open(registry);
  });
  afterEach(() => world.close());

  const closed = (status: number) => {
    world.front.fault = () => faultResponse(status, { "www-authenticate": 'Basic realm="x"' });
  };

  async function publishedWith(environment: Readonly<Record<string, string>>): Promise<Receipt> {
    const search = { registry: "registry.lan", repository: "tazlab/blog", environment };
    const { endpoint } = world.front;
    const client = new RegistryClient({ endpoint, login: () => findCredentials(search) });
    return publish(await world.delivery({ registry: client }), world.options(COMMITS.first));
  }

  describe("exits with code 30 in preflight, and names the source of the credentials", () => {
    it.each([401, 403])("if the registry returns %i", async (status) => {
      closed(status);
      const auths = { "registry.lan": { auth: btoa("me:wrong") } };
      const failed = publishedWith({ REGISTRY_AUTH_FILE: await authFile(world.folder, { auths }) });
      await expect(failed).rejects.toMatchObject({
        code: "image/registry-refused",
        exitCode: 30,
        message: expect.stringMatching(/tried with auths\["registry\.lan"\] of .*auth\.json/),
      });
      await expect(failed).rejects.toThrow(stays);
      expect(await world.remote.commits()).toBe(1);
    });

    it.each([
      ["missing", "", /docker-credential-gone \(configured in .*\) is not installed/],
      ["failing", "echo no keyring >&2; exit 1", /docker-credential-gone .*failed: no keyring/],
    ])("if the credential helper is %s", async (_what, script, message) => {
      const path = join(world.folder, "bin");
      await mkdir(path);
      if (script !== "") {
        await writeFile(join(path, "docker-credential-gone"), `#!/bin/sh\n${script}\n`);
        await chmod(join(path, "docker-credential-gone"), 0o755);
      }
      const environment = {
        PATH: `${path}:/usr/bin:/bin`,
        REGISTRY_AUTH_FILE: await authFile(world.folder, { credHelpers: { "registry.lan": "gone" } }),
      };
      closed(401);
      const failed = publishedWith(environment);
      await expect(failed).rejects.toMatchObject({
        code: "image/credentials",
        exitCode: 30,
        message: expect.stringMatching(message),
      });
      await expect(failed).rejects.toThrow(stays);
    });

    it("if the credential helper hangs", async () => {
      const path = join(world.folder, "bin");
      await mkdir(path);
      await writeFile(join(path, "docker-credential-slow"), "#!/bin/sh\nexec sleep 60\n");
      await chmod(join(path, "docker-credential-slow"), 0o755);
      const environment = {
        PATH: `${path}:/usr/bin:/bin`,
        REGISTRY_AUTH_FILE: await authFile(world.folder, { credsStore: "slow" }),
      };
      closed(401);
      await expect(publishedWith(environment)).rejects.toMatchObject({
        exitCode: 30,
        message: expect.stringMatching(/docker-credential-slow .* did not respond in 10 s/),
      });
    });
  });

  it("authenticates again and continues if its token expires during the push", async () => {
    let token = 0;
    const used = new Map<string, number>();
    world.front.fault = ({ path, authorization = "" }) => {
      if (path.startsWith("/token")) {
        token += 1;
        used.set(`Bearer t${token}`, 0);
        return faultResponse(200, {}, JSON.stringify({ token: `t${token}` }));
      }
      const uses = used.get(authorization);
      used.set(authorization, (uses ?? 0) + 1);
      // Five requests, and the token is worth nothing any more.
      if (uses !== undefined && uses < 5) return undefined;
      const challenge = `Bearer realm="${world.front.endpoint}/token",service="registry"`;
      return faultResponse(401, { "www-authenticate": challenge });
    };
    const credentials = { username: "me", password: new Secret("right") };
    const login = async () => ({ credentials, source: "a test" });
    const client = new RegistryClient({ endpoint: world.front.endpoint, login });
    await publish(await world.delivery({ registry: client }), world.options(COMMITS.first));
    expect(token).toBeGreaterThan(2);
    expect(await world.tags()).toContain(tagOf(COMMITS.first));
  });

  it("uploads nothing if the tag exists with the same digest", async () => {
    await world.publish(COMMITS.first);
    const before = world.front.uploaded();
    // The manifests forget it, as after a kill between registry and Git.
    await world.remote.commit({
      "clusters/fortress/blog.yaml": (await world.manifest()).replace(
        /blog-1{12}@sha256:\w+/,
        "blog-0000000",
      ),
    });
    const receipt = await world.publish(COMMITS.first);
    expect(receipt.registry).toMatchObject({ written: false, uploaded: { blobs: 0, bytes: 0 } });
    expect(world.front.uploaded()).toBe(before);
  });

  it("is refused if the manifest has a static tag or no tag", async () => {
    for (const tag of ["latest", "main", "v1", "blog"]) {
      await world.remote.commit({
        "clusters/fortress/blog.yaml": (await world.manifest()).replace(/blog:[^ ]+/, `blog:${tag}`),
      });
      await expect(world.publish(COMMITS.first)).rejects.toMatchObject({
        code: "publish/static-tag",
        exitCode: 40,
        message: expect.stringMatching(new RegExp(`blog\\.yaml:12 .* static tag ${tag}`)),
      });
    }
    // And without any tag, which means latest.
    await world.remote.commit({
      "clusters/fortress/blog.yaml": (await world.manifest()).replace(/blog:[^ ]+/, "blog"),
    });
    await expect(world.publish(COMMITS.first)).rejects.toThrow(/no tag at all/);
    expect(await world.tags()).toEqual([]);
  });

  it("resends a large blob after a lost connection, and mounts it in another repository", async () => {
    const size = 20 * 1024 * 1024;
    const { createHash, randomBytes } = await import("node:crypto");
    const { Readable } = await import("node:stream");
    const bytes = randomBytes(size);
    const digest = `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
    let puts = 0;
    world.front.fault = ({ method }) => {
      if (method !== "PUT") return undefined;
      puts += 1;
      return puts === 1 ? { kind: "cut", after: 1_000_000 } : undefined;
    };
    const client = new RegistryClient({ endpoint: world.front.endpoint });
    const blob = { mediaType: "application/octet-stream", digest, size };
    const content = () => Readable.from([bytes], { objectMode: false });
    expect(await client.pushBlob({ repository: world.repository, blob, content })).toBe("uploaded");
    expect(await registry.client.hasBlob(world.repository, digest)).toBe(true);
    expect(puts).toBe(2);
    // What one repository of the registry has, another gets without a byte.
    const before = world.front.uploaded();
    const mounted = await client.pushBlob({
      repository: `${world.repository}-2`,
      blob,
      content,
      mountFrom: world.repository,
    });
    expect([mounted, world.front.uploaded()]).toEqual(["mounted", before]);
  });

  it("uses Docker Hub's registry and token server, and replaces a seven-digit tag", async () => {
    const image = "tazzo/tazlab.net";
    const hub = await World.open(registry, `${image}:blog-${COMMITS.first.slice(0, 7)}`);
    const REALM = "https://auth.docker.io/token";
    const basic = `Basic ${Buffer.from("tazzo:dckr").toString("base64")}`;
    hub.front.fault = ({ host, path, authorization }) => {
      if (host === "auth.docker.io") {
        const searchParams = new URL(path, REALM).searchParams;
        const fits =
          authorization === basic &&
          searchParams.get("service") === "registry.docker.io" &&
          searchParams.getAll("scope").join(" ").includes(`repository:${image}:pull`);
        return fits ? faultResponse(200, {}, JSON.stringify({ token: "hub" })) : faultResponse(401);
      }
      if (authorization === "Bearer hub") return undefined;
      const scope = `scope="repository:${image}:pull,push"`;
      return faultResponse(401, {
        "www-authenticate": `Bearer realm="${REALM}",service="registry.docker.io",${scope}`,
      });
    };
    const auth = { auths: { "https://index.docker.io/v1/": { auth: basic.slice("Basic ".length) } } };
    const environment = { REGISTRY_AUTH_FILE: await authFile(hub.folder, auth) };
    const name = parseImageName(image);
    const { port } = new URL(hub.front.endpoint);
    // The names are Docker Hub's, the way behind them leads to the stand-in.
    const dispatcher = new Agent({
      connect: (_options, callback) => {
        const socket = connect(Number(port), "127.0.0.1", () => callback(null, socket));
        socket.once("error", (error) => callback(error, null));
      },
    });
    try {
      const client = new RegistryClient({
        endpoint: registryEndpoint(name.registry),
        login: () => findCredentials({ ...name, environment }),
        dispatcher,
      });
      const site = { name: "blog", host: "blog.tazlab.net", image };
      const receipt = await publish(
        await hub.delivery({ site, image: name, registry: client }),
        hub.options(COMMITS.second),
      );
      expect(await hub.manifest()).toContain(
        ` image: ${image}:${tagOf(COMMITS.second)}@${receipt.digest} # written by castle`,
      );
      expect(receipt.manifests.previous).toBe(`blog-${COMMITS.first.slice(0, 7)}`);
      expect(await registry.client.tags(image)).toContain(tagOf(COMMITS.second));
      const hosts = new Set(hub.front.requests.map(({ host }) => host));
      expect([...hosts].toSorted()).toEqual(["auth.docker.io", "registry-1.docker.io"]);
    } finally {
      await dispatcher.close();
      await hub.close();
    }
  });

  it("uploads only changed layers, and stores the SBOM beside its image", async () => {
    await world.publish(COMMITS.first);
    const first = world.front.uploaded();
    const receipt = await world.publish(COMMITS.second);
    expect(world.front.uploaded() - first).toBeLessThan(10_000);
    expect(receipt.registry?.uploaded.bytes).toBe(world.front.uploaded() - first);
    const { bytes } = await registry.client.manifest(world.repository, receipt.digest.replace(":", "-"));
    expect(JSON.parse(Buffer.from(bytes).toString())).toMatchObject({
      manifests: [{ digest: expect.stringMatching(/^sha256:/) }],
    });
  });
});
