import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { sendRange, serveOnLoopback } from "../../../test/fixtures/loopback-server.ts";
import { sha256 } from "../../support/sha256.ts";
import { mediaTypes } from "./descriptor.ts";
import { pullImage } from "./image-pull.ts";
import { blobFile } from "./layout-image.ts";
import { RegistryClient } from "./registry-client.ts";

const content = Buffer.from("the only blob");
const blob = {
  mediaType: "application/octet-stream",
  digest: `sha256:${sha256(content)}`,
  size: content.length,
};
let cache: string;

beforeEach(async () => {
  cache = await mkdtemp(join(tmpdir(), "castle-pull-"));
  await mkdir(join(cache, "blobs/sha256"), { recursive: true });
  return () => rm(cache, { recursive: true });
});

/** Redirects manifests and blobs to another host, as registry.k8s.io does. */
async function startRegistry(served = content) {
  const ranges: unknown[] = [];
  const backend = await serveOnLoopback(({ headers }, response) => {
    if (headers.accept?.includes(mediaTypes.manifest) === true) {
      response
        .setHeader("content-type", mediaTypes.manifest)
        .end(JSON.stringify({ config: blob, layers: [] }));
    } else {
      ranges.push(headers.range);
      sendRange(response, served);
    }
  });
  const front = await serveOnLoopback(({ url }, response) =>
    response.writeHead(307, { location: `${backend.url}${url}` }).end(),
  );
  const client = new RegistryClient({ endpoint: front.url, attempts: 1 });
  const pull = async (repository: string) => {
    const folder = join(cache, repository);
    await pullImage(client, { repository, reference: "v1", architecture: "amd64", folder, cache });
    return readFile(blobFile(folder, blob.digest));
  };
  return { ranges, pull };
}

it("fetches a shared blob once, from where an earlier pull stopped", async () => {
  const { pull, ranges } = await startRegistry();
  await writeFile(`${blobFile(cache, blob.digest)}.partial`, content.subarray(0, 4));
  expect(await Promise.all([pull("a"), pull("b")])).toEqual([content, content]);
  expect(await pull("c")).toEqual(content);
  expect(ranges).toEqual(["bytes=4-"]);
});

it("replaces a damaged blob in the cache", async () => {
  await writeFile(blobFile(cache, blob.digest), Buffer.alloc(blob.size));
  expect(await (await startRegistry()).pull("a")).toEqual(content);
});

it("stops reading a blob that exceeds its size", async () => {
  await expect((await startRegistry(Buffer.alloc(99))).pull("a")).rejects.toThrow("more than its 13 bytes");
});

it("pings through the proxy, without login or retry", async () => {
  const statuses = [401, 503];
  const proxy = await serveOnLoopback((_, response) => response.writeHead(statuses.shift() ?? 200).end());
  const client = new RegistryClient({
    endpoint: "http://registry.invalid",
    environment: { HTTP_PROXY: proxy.url },
  });
  await client.ping();
  await expect(client.ping()).rejects.toMatchObject({ code: "image/registry-unreachable" });
  expect(proxy.requests.map(({ url }) => url)).toEqual(Array(2).fill("http://registry.invalid/v2/"));
});

it("suggests --insecure-registry for a registry without TLS", async () => {
  const { host } = await serveOnLoopback((_, response) => response.end());
  await expect(new RegistryClient({ endpoint: `https://${host}` }).ping()).rejects.toMatchObject({
    hint: `if it uses plain HTTP, add --insecure-registry ${host}`,
  });
});
