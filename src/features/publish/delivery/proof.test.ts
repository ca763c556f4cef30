import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { afterEach, describe, expect, it } from "vitest";
import { refusal, StubApi, type StubResponse } from "../../../../test/fixtures/stub-api.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { provePods, provePublic } from "./proof.ts";
import { createWebEndpoint, type SiteEndpoint } from "./site-endpoint.ts";

const digest = `sha256:${"b".repeat(64)}`;
const site = { name: "blog", host: "blog.lan", image: "registry.lan/blog" };
const { signal } = new AbortController();
const text = "User-agent: *\n";
const sha256 = createHash("sha256").update(text).digest("hex");
const facts = {
  commit: "b",
  tag: "blog-b",
  digest,
  imageIds: [digest],
  files: [{ path: "robots.txt", sha256, bytes: text.length }],
  isNamed: false,
  pages: 0,
};

describe("a pod that is verified through the API server", () => {
  let cluster: StubApi | undefined;
  afterEach(() => cluster?.close());

  async function prove(...first: readonly StubResponse[]) {
    const answers = [...first];
    cluster = await StubApi.open(() => answers.shift() ?? { body: text });
    const pod = Pods.shape.parse({
      metadata: { name: "web-1", namespace: "blog", uid: "p" },
      spec: { containers: [{ name: "web", image: site.image }] },
      status: { containerStatuses: [{ name: "web", imageID: `x@${digest}` }] },
    });
    const workload = Deployments.shape.parse({
      metadata: { name: "web", namespace: "blog", uid: "d" },
      spec: { selector: {}, template: { spec: pod.spec } },
    });
    return provePods({ site, signal }, { api: cluster.api }, [{ workload, pods: [pod] }], facts);
  }

  it("does not fail verification because of the API server's own errors", async () => {
    const proofs = await prove(refusal(500, "etcdserver: leader changed"));
    expect(proofs).toMatchObject([{ pod: "web-1", files: 1 }]);
    cluster?.close();
    await expect(prove(refusal(403, "pods/proxy is forbidden"))).rejects.toMatchObject({
      code: "publish/unverified",
    });
  });

  it("fails verification if it returns an error itself", async () => {
    await expect(prove({ status: 503, body: "no page" })).rejects.toMatchObject({
      code: "publish/wrong-bytes",
      message: expect.stringContaining("Pod blog/web-1 returned 503"),
    });
  });
});

/** Milliseconds. */
const PAUSE = 40;

async function* openDroppingServer(): AsyncGenerator<string> {
  for (let sent = 0; sent < 10; sent += 1) {
    yield "a";
    await delay(PAUSE);
  }
}

describe("a site's public endpoint", () => {
  const served = { status: 200, header: () => undefined, bytes: Buffer.from(text) };
  const open: SiteEndpoint = { url: "http://blog.lan/", request: async () => served };
  const unreachable: SiteEndpoint = {
    url: "https://blog.lan/",
    request: () => Promise.reject(new CastleError("publish/no-answer", { message: "nobody there" })),
  };

  it("is the one that responds, if the ingress has no certificates", async () => {
    expect(await provePublic({ endpoints: [unreachable, open], signal }, facts)).toEqual({
      url: open.url,
      files: 1,
    });
    expect(await provePublic({ endpoints: [], signal }, facts)).toBeUndefined();
  });

  it("may send a file slowly, but times out if no data arrives", async () => {
    const server = createServer(({ url }, response) => {
      if (url === "/slow") Readable.from(openDroppingServer()).pipe(response);
      else response.write("a");
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const address = server.address();
    if (address === null || typeof address === "string") throw new Error("no port");
    const at = { host: "127.0.0.1", port: address.port };
    const door = createWebEndpoint({ host: "blog.lan", secure: false, at, idleTimeout: 5 * PAUSE });
    expect((await door.request("/slow", signal)).bytes).toHaveLength(10);
    await expect(door.request("/silent", signal)).rejects.toThrow(/does not respond: no data for 200 ms/);
    server.closeAllConnections();
    server.close();
  });

  it("is reported as not responding, not as serving wrong content, if it is closed", async () => {
    const door = createWebEndpoint({ host: "blog.lan", secure: true, at: { host: "127.0.0.1", port: 1 } });
    await expect(door.request("/", signal)).rejects.toMatchObject({ code: "publish/no-answer" });
  });
});
