import { mkdtemp, rm, writeFile } from "node:fs/promises";
import type { RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { serveOnLoopback } from "../../test/fixtures/loopback-server.ts";
import { partsStore } from "../../test/fixtures/parts.ts";
import { Downloader } from "./downloader.ts";

const IMAGE = { kind: "image", host: "ghcr.io", repository: "siderolabs/talos", tag: "v1" } as const;
const HEADERS = {
  "docker-content-digest": `sha256:${"a".repeat(64)}`,
  "content-type": "application/vnd.oci.image.index.v1+json",
  "content-length": 0,
};

async function probe(listener: RequestListener, config: (host: string) => object = () => ({})) {
  const { url } = await serveOnLoopback(listener);
  const folder = await mkdtemp(join(tmpdir(), "castle-probe-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, "config.json"), JSON.stringify(config(new URL(url).host)));
  const env = { CASTLE_MIRROR: url, DOCKER_CONFIG: folder, HOME: folder };
  return new Downloader(partsStore, { env, signal: new AbortController().signal }).probe(IMAGE);
}

/** Refuses every login, as ghcr.io refuses one that has expired. */
function serveRegistry(isPublic: boolean): RequestListener {
  return ({ url = "", headers: { authorization, host } }, response) => {
    if (url.startsWith("/token"))
      response.writeHead(isPublic && authorization === undefined ? 200 : 403).end('{"token":"anonymous"}');
    else if (authorization === "Bearer anonymous") response.writeHead(200, HEADERS).end();
    else response.writeHead(401, { "www-authenticate": `Bearer realm="http://${host}/token"` }).end();
  };
}

const expiredLogin = (host: string) => ({ auths: { [host]: { auth: btoa("me:expired") } } });

test.each([
  ["has expired", expiredLogin],
  ["needs a credential helper that is missing", () => ({ credsStore: "castle-missing" })],
])("a public image can be downloaded if Docker's login %s", async (_title, config) => {
  expect(await probe(serveRegistry(true), config)).toBeUndefined();
});

test("the error for a private image names the login that was refused", async () => {
  expect(await probe(serveRegistry(false), expiredLogin)).toMatchObject({
    code: "image/registry-refused",
    message: expect.stringContaining("config.json"),
  });
});

test("a server that fails once is probed again", async () => {
  let requests = 0;
  const error = await probe((_, response) => response.writeHead(++requests === 1 ? 502 : 200, HEADERS).end());
  expect(error).toBeUndefined();
});
