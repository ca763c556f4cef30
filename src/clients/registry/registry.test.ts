import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { text } from "node:stream/consumers";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { Secret } from "../../support/secret.ts";
import { sha256 } from "../../support/sha256.ts";
import { pullImage } from "./image-pull.ts";
import { parseImageReference } from "./image-reference.ts";
import { RegistryClient } from "./registry-client.ts";
import { parseRegistryChallenge } from "./registry-challenge.ts";
import type { FoundCredentials } from "./registry-credentials.ts";

let home: string;
const servers: Server[] = [];

beforeEach(async () => {
  home = await mkdtemp(join(tmpdir(), "castle-registry-"));
});
afterEach(async () => {
  for (const server of servers.splice(0)) server.closeAllConnections();
  await rm(home, { recursive: true, force: true });
});

async function serve(answer: (request: IncomingMessage, response: ServerResponse) => void): Promise<string> {
  const server = createServer(answer);
  servers.push(server);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error("the server has no port");
  return `http://127.0.0.1:${address.port}`;
}

function loginOf(username: string, password: string): () => Promise<FoundCredentials> {
  return async () => ({ credentials: { username, password: new Secret(password) }, source: "a test" });
}

describe("image references", () => {
  it.each([
    [
      "ghcr.io/siderolabs/talos:v1.11.5",
      { registry: "ghcr.io", repository: "siderolabs/talos", reference: "v1.11.5" },
    ],
    ["localhost:5000/a:b", { registry: "localhost:5000", repository: "a", reference: "b" }],
  ])("parse %s", (text, expected) => {
    expect(parseImageReference(text)).toEqual(expected);
  });

  it.each(["blog", "tazlab/blog:v1", "registry.lan/blog", "registry.lan/Blog:v1", "registry.lan/blog:"])(
    "refuse %s",
    (text) => {
      expect(() => parseImageReference(text)).toThrow(/expected registry\/repository:tag/);
    },
  );
});

describe("authentication challenges", () => {
  it("are parsed into realm, service and scope", () => {
    const header =
      'Bearer realm="https://auth.lan/token",service="registry.lan",scope="repository:a/b:pull,push"';
    expect(parseRegistryChallenge(header)).toEqual({
      scheme: "bearer",
      realm: "https://auth.lan/token",
      service: "registry.lan",
      scope: "repository:a/b:pull,push",
    });
  });

  it("are ignored if their scheme is not supported", () => {
    expect(parseRegistryChallenge("Negotiate abc")).toBeUndefined();
  });
});

describe("authorization", () => {
  const index = JSON.stringify({ schemaVersion: 2, manifests: [] });

  it("fetches a token with the credentials and does not send it to another host on a redirect", async () => {
    const seen: (string | undefined)[] = [];
    const storage = await serve((request, response) => {
      seen.push(request.headers.authorization);
      response.end("blob");
    });
    let received = "";
    const endpoint = await serve((request, response) => {
      if (request.url?.startsWith("/token") === true) {
        received = `${request.url} ${request.headers.authorization}`;
        response.end(JSON.stringify({ token: "t0ken" }));
      } else if (request.headers.authorization !== "Bearer t0ken") {
        const challenge = `Bearer realm="${endpoint}/token",service="s",scope="repository:a:pull"`;
        response.writeHead(401, { "www-authenticate": challenge }).end();
      } else {
        response.writeHead(307, { location: `${storage}/blob` }).end();
      }
    });
    const client = new RegistryClient({ endpoint, login: loginOf("u", "p") });
    expect(await client.blob("a", "sha256:00", text)).toBe("blob");
    expect(received).toBe(`/token?service=s&scope=repository%3Aa%3Apull Basic ${btoa("u:p")}`);
    expect(seen).toEqual([undefined]);
  });

  it("responds to a Basic challenge, and reports missing or wrong credentials", async () => {
    const endpoint = await serve((request, response) => {
      if (request.headers.authorization === `Basic ${btoa("u:p")}`) response.end(index);
      else response.writeHead(401, { "www-authenticate": 'Basic realm="x"' }).end();
    });
    const login = loginOf("u", "p");
    const manifest = await new RegistryClient({ endpoint, login }).manifest("a", "b");
    expect(Buffer.from(manifest.bytes).toString()).toBe(index);
    await expect(new RegistryClient({ endpoint }).manifest("a", "b")).rejects.toMatchObject({
      code: "image/registry-refused",
    });
    const refused = new RegistryClient({ endpoint, login: loginOf("u", "no") }).manifest("a", "b");
    await expect(refused).rejects.toMatchObject({ code: "image/registry-refused" });
  });

  it("for pushes but not for deletions is enough to publish", async () => {
    const requests: string[] = [];
    let tokens = 0;
    const endpoint = await serve(({ url, method, headers }, response) => {
      if (url?.startsWith("/token") === true) {
        tokens += 1;
        response.end(JSON.stringify({ token: `t${tokens}` }));
      } else if (method === "POST" && headers.authorization !== undefined) {
        response.writeHead(202, { location: "/v2/a/blobs/uploads/1" }).end();
      } else {
        const scope = method === "DELETE" ? ',scope="repository:a:delete",error="insufficient_scope"' : "";
        response.writeHead(401, { "www-authenticate": `Bearer realm="${endpoint}/token"${scope}` }).end();
      }
      requests.push(`${method} ${url?.split("?")[0]}`);
    });
    await new RegistryClient({ endpoint, login: loginOf("u", "p") }).checkWritable("a");
    const upload = "/v2/a/blobs/uploads/";
    expect(requests).toEqual([`POST ${upload}`, "GET /token", `POST ${upload}`, `DELETE ${upload}1`]);
  });

  it.each([429, 503])(
    "retries a token server that returns %i, and reports it as busy, not as refusing",
    async (status) => {
      let answers = [status];
      const endpoint = await serve((request, response) => {
        if (request.url?.startsWith("/token") === true) {
          const busy = answers.shift();
          if (busy === undefined) response.end(JSON.stringify({ token: "t" }));
          else response.writeHead(busy, { "retry-after": "0" }).end();
        } else if (request.headers.authorization === undefined) {
          response.writeHead(401, { "www-authenticate": `Bearer realm="${endpoint}/token"` }).end();
        } else response.end(index);
      });
      expect((await new RegistryClient({ endpoint }).manifest("a", "b")).bytes.toString()).toBe(index);
      answers = [status, status];
      const busy = new RegistryClient({ endpoint, attempts: 2 }).manifest("a", "b");
      await expect(busy).rejects.toMatchObject({ code: "image/registry-busy" });
    },
  );
});

describe("the digest behind a tag", () => {
  const manifest = JSON.stringify({ schemaVersion: 2 });
  const digest = `sha256:${sha256(manifest)}`;

  it.each([
    ["is asked for without a pull", { "docker-content-digest": digest }, ["HEAD"]],
    ["is that of the manifest where the registry does not report it", {}, ["HEAD", "GET"]],
  ])("%s", async (_what, headers, methods) => {
    const requests: (string | undefined)[] = [];
    const endpoint = await serve((request, response) => {
      requests.push(request.method);
      response.writeHead(200, headers).end(manifest);
    });
    expect(await new RegistryClient({ endpoint }).digest("a", "b")).toBe(digest);
    expect(requests).toEqual(methods);
  });
});

describe("a faulty registry", () => {
  it("is reported as unreachable if it does not respond", async () => {
    const client = new RegistryClient({ endpoint: "http://127.0.0.1:1", attempts: 1 });
    await expect(client.manifest("a", "b")).rejects.toMatchObject({
      code: "image/registry-unreachable",
      message: expect.stringContaining("127.0.0.1:1 does not respond: ECONNREFUSED"),
    });
  });

  it("is detected if a blob does not match its digest, and the image is not kept", async () => {
    const digest = `sha256:${"0".repeat(64)}`;
    const blob = { mediaType: "application/vnd.oci.image.config.v1+json", digest, size: 3 };
    const manifest = JSON.stringify({ schemaVersion: 2, config: blob, layers: [] });
    const endpoint = await serve((request, response) => {
      response.end(request.url?.includes("/manifests/") === true ? manifest : "bad");
    });
    const options = { repository: "a", reference: "b", architecture: "amd64", folder: home } as const;
    await expect(pullImage(new RegistryClient({ endpoint, attempts: 2 }), options)).rejects.toMatchObject({
      code: "image/digest-mismatch",
    });
    await expect(readFile(join(home, "index.json"))).rejects.toMatchObject({ code: "ENOENT" });
  });

  it("is retried if the connection breaks during a response", async () => {
    const config = Buffer.from("{}".padEnd(200_000));
    const digest = `sha256:${sha256(config)}`;
    const blob = { mediaType: "application/vnd.oci.image.config.v1+json", digest, size: config.length };
    const manifest = JSON.stringify({ schemaVersion: 2, config: blob, layers: [] });
    const seen = new Set<string | undefined>();
    const endpoint = await serve(({ url }, response) => {
      const whole = url?.includes("/manifests/") === true ? Buffer.from(manifest) : config;
      response.writeHead(200, { "content-length": whole.length });
      if (seen.has(url)) response.end(whole);
      else response.write(whole.subarray(0, whole.length / 2), () => response.destroy());
      seen.add(url);
    });
    const options = { repository: "a", reference: "b", architecture: "amd64", folder: home } as const;
    await pullImage(new RegistryClient({ endpoint }), options);
    expect(await readFile(join(home, "blobs/sha256", sha256(config)))).toEqual(config);
    seen.clear();
    const once = new RegistryClient({ endpoint, attempts: 1 });
    await expect(once.manifest("a", "b")).rejects.toMatchObject({ code: "image/registry-unreachable" });
  });
});
