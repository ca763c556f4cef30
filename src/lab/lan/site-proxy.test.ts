import { once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { createServer as createPlainServer, get } from "node:http";
import { type Server, createServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, expect, it } from "vitest";
import { serverCertificate } from "../hypervisor/certificate.ts";
import { type Agent, runAgent } from "./agent.ts";
import { listenOnLoopback } from "./loopback.ts";
import { SiteProxy } from "./site-proxy.ts";

const HOST = "blog.fortress.lan";

let folder: string;
let agent: Agent;
let ingress: Server;
let ingressPort: number;
let roots: string;
let proxy: SiteProxy;

/** What a browser gets at that address; it sends the name of the address as its Host. */
interface BrowserResponse {
  readonly status: number | undefined;
  readonly location: string | undefined;
  readonly body: string;
}

function browse(port: number, host: string, path = "/"): Promise<BrowserResponse> {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, path, headers: { host: `${host}:${port}` } }, (response) => {
      text(response).then(
        (body) => resolve({ status: response.statusCode, location: response.headers.location, body }),
        reject,
      );
    }).on("error", reject);
  });
}

function opened(): SiteProxy {
  return new SiteProxy({
    socket: join(folder, "agent.sock"),
    file: join(folder, "site-door.json"),
    roots: () => roots,
    port: ingressPort,
  });
}

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-door-"));
  agent = await runAgent({ socket: join(folder, "agent.sock"), dialTimeout: 2_000 });
  const { certificate } = await serverCertificate(join(folder, "tls"), `DNS:${HOST}`);
  roots = certificate;
  const both = await readFile(join(folder, "tls", "tls.pem"));
  ingress = createServer({ cert: both, key: both }, (incoming, response) => {
    if (incoming.url === "/moved") {
      response.writeHead(301, { location: `https://${HOST}/posts/` }).end();
      return;
    }
    response.end(`${incoming.headers.host} ${incoming.url}`);
  });
  ingressPort = await new Promise((resolve) => {
    ingress.listen(0, "127.0.0.1", () => {
      const bound = ingress.address();
      resolve(typeof bound === "object" ? (bound?.port ?? 0) : 0);
    });
  });
  proxy = opened();
});

afterEach(async () => {
  await proxy.close();
  ingress.closeAllConnections();
  ingress.close();
  await agent.close();
  await rm(folder, { recursive: true });
});

const SITES = [{ name: "blog", host: HOST, address: "127.0.0.1", secure: true }];

it("serves a site as NAME.localhost and sends its real host name to the ingress", async () => {
  const port = await proxy.setSites(SITES);
  expect(await browse(port, "blog.localhost", "/posts/?page=2")).toMatchObject({
    status: 200,
    body: `${HOST} /posts/?page=2`,
  });
});

it("uses HTTP for an ingress without certificates", async () => {
  const plain = createPlainServer((incoming, response) =>
    response.end(`${incoming.headers.host} ${incoming.url}`),
  );
  const options = {
    socket: join(folder, "agent.sock"),
    file: join(folder, "plain.json"),
    roots: () => roots,
  };
  const plainProxy = new SiteProxy({ ...options, port: await listenOnLoopback(plain, 0) });
  try {
    const port = await plainProxy.setSites(SITES.map((site) => ({ ...site, secure: false })));
    expect(await browse(port, "blog.localhost")).toMatchObject({ status: 200, body: `${HOST} /` });
  } finally {
    await plainProxy.close();
    plain.close();
  }
});

it("rewrites a redirect to the site's own host to its localhost name", async () => {
  const port = await proxy.setSites(SITES);
  expect(await browse(port, "blog.localhost", "/moved")).toMatchObject({
    status: 301,
    location: `http://blog.localhost:${port}/posts/`,
  });
});

it("lists the available sites when an unknown site is requested", async () => {
  const port = await proxy.setSites(SITES);
  const { status, body } = await browse(port, "shop.localhost");
  expect(status).toBe(404);
  expect(body).toContain(`http://blog.localhost:${port}/`);
});

it("responds with 502 if the certificate is from an untrusted CA", async () => {
  const port = await proxy.setSites(SITES);
  roots = (await serverCertificate(join(folder, "other"), `DNS:${HOST}`)).certificate;
  const { status, body } = await browse(port, "blog.localhost");
  expect(status).toBe(502);
  expect(body).toContain("cannot be reached");
});

it("responds with 502 if the ingress is unreachable", async () => {
  const port = await proxy.setSites(SITES);
  ingress.closeAllConnections();
  await new Promise((resolve) => ingress.close(resolve));
  expect(await browse(port, "blog.localhost")).toMatchObject({ status: 502 });
});

it("opens again on the same port", async () => {
  const port = await proxy.setSites(SITES);
  await proxy.close();
  proxy = opened();
  await proxy.resume();
  expect(await browse(port, "blog.localhost")).toMatchObject({ status: 200 });
});

it("keeps earlier names, and redirects from one to another", async () => {
  await proxy.setSites([{ name: "login", host: "login.lan", address: "127.0.0.1", secure: true }]);
  const port = await proxy.setSites(SITES);
  ingress.removeAllListeners("request").on("request", (_, response) => {
    response
      .writeHead(302, { location: "https://login.lan:443/?a", "set-cookie": `a=b; Domain=${HOST}; Secure` })
      .end();
  });
  const [response] = await once(
    get({ host: "127.0.0.1", port, headers: { host: "blog.localhost" } }),
    "response",
  );
  expect(response.headers).toMatchObject({
    location: `http://login.localhost:${port}/?a`,
    "set-cookie": ["a=b; Secure"],
  });
});

it.each([
  ["http://blog.localhost", `https://${HOST}`],
  ["http://blog.localhost.example.org", "http://blog.localhost.example.org"],
])("passes a WebSocket from %s on, until the proxy closes", async (origin, seen) => {
  ingress.on("upgrade", ({ headers }, socket) => {
    socket.write(
      `HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\nseen: ${headers.host} ${headers.origin}\r\n\r\n`,
    );
    socket.on("error", () => {}).pipe(socket);
  });
  const port = await proxy.setSites(SITES);
  const headers = { host: "blog.localhost", origin, connection: "upgrade", upgrade: "websocket" };
  const [response, socket] = await once(get({ host: "127.0.0.1", port, headers }), "upgrade");
  expect(response.headers.seen).toBe(`${HOST} ${seen}`);
  socket.write("ping");
  expect(String(await once(socket, "data"))).toBe("ping");
  await Promise.all([once(socket, "close"), proxy.close()]);
});
