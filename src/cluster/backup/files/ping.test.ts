import { expect, it } from "vitest";
import { serveOnLoopback } from "../../../../test/fixtures/loopback-server.ts";
import { Secret } from "../../../support/secret.ts";
import { NO_CLAIM } from "./claims.ts";
import { isHealthchecks, probePing, sendPing } from "./ping.ts";

const { signal } = new AbortController();
const CHECK = "0b1c2d3e-0000-4000-8000-123456789abc";

it("repeats a ping after a server's error, with the URL's login", async () => {
  const { host, requests } = await serveOnLoopback((_request, response) =>
    response.writeHead(requests.length === 1 ? 503 : 200).end(),
  );
  expect(await sendPing(new Secret(`http://me:a%40b@${host}/push?status=up`), undefined, signal)).toEqual({
    state: "accepted",
  });
  const request = ["GET", "/push?status=up", `Basic ${btoa("me:a@b")}`];
  expect(requests.map(({ method, url, headers }) => [method, url, headers.authorization])).toEqual([
    request,
    request,
  ]);
});

it("posts with a bearer token, as Gatus requires", async () => {
  const { url } = await serveOnLoopback(({ method, headers }, response) => {
    const status = headers.authorization === "Bearer hunter2" ? 200 : 401;
    response.writeHead(method === "POST" ? status : 405).end();
  });
  const address = new Secret(`${url}/api/v1/endpoints/home_backup/external?success=true`);
  const send = (token: string) => sendPing(address, undefined, signal, new Secret(token));
  expect(await send("hunter2")).toEqual({ state: "accepted" });
  expect(await send("other")).toEqual({ state: "failed", reason: "HTTP 401" });
});

it.each([
  [404, "Cannot GET /hunter2", "HTTP 404"],
  [302, "", "HTTP 302"],
  [200, "OK (not found)", "the monitor has no such check"],
])("reports the response %i %j once, without the URL", async (status, body, reason) => {
  const { url, requests } = await serveOnLoopback((_request, response) =>
    response.writeHead(status, { location: "/login" }).end(body),
  );
  expect(await sendPing(new Secret(`${url}/hunter2`), undefined, signal)).toEqual({
    state: "failed",
    reason,
  });
  expect(requests).toHaveLength(1);
});

it.each([
  [{ missing: [{ node: "a", claim: "photos/library", reason: "" }] }, "withheld"],
  [{ foreign: [{ claim: "photos/library", storageClass: "nfs" }] }, "withheld"],
  [{ foreign: [{ claim: "media/films", storageClass: "nfs", excluded: true as const }] }, "accepted"],
  [
    { foreign: [{ claim: "old/data", storageClass: "", reason: `the PersistentVolume a ${NO_CLAIM}` }] },
    "accepted",
  ],
])("pings only for a backup with all data that is not excluded: %j", async (volumes, state) => {
  const { url, requests } = await serveOnLoopback((_request, response) => response.end());
  const result = await sendPing(
    new Secret(url),
    { volumes: { held: [], missing: [], disks: [], foreign: [], ...volumes }, losses: [] },
    signal,
  );
  expect([result.state, requests.length]).toEqual([state, state === "accepted" ? 1 : 0]);
});

it("does not ping while a claim has lost its data", async () => {
  const { url, requests } = await serveOnLoopback((_request, response) => response.end());
  const losses = [{ claim: "photos/library", message: "", hint: "" }];
  const loss = "most of the data of photos/library is gone";
  const result = await sendPing(new Secret(url), { volumes: undefined, losses }, signal);
  expect([result, requests]).toEqual([{ state: "withheld", reason: loss, loss }, []]);
});

it("does not throw if it is interrupted, or for a URL that is not one", async () => {
  expect(await sendPing(new Secret("hunter2"), undefined, AbortSignal.abort())).toEqual({
    state: "failed",
    reason: "ERR_INVALID_URL",
  });
});

it("probes without a request that counts as a backup", async () => {
  const { url, server, requests } = await serveOnLoopback((_request, response) => response.end("OK"));
  const probe = (path: string) => probePing(new Secret(url + path), signal);
  expect(await probe(`/api/push/${CHECK}`)).toEqual({ state: "reachable" });
  expect(await probe(`/ping/${CHECK}`)).toEqual({ state: "accepted" });
  expect(requests.map((request) => request.url)).toEqual([`/ping/${CHECK}/log`]);
  server.close().closeAllConnections();
  expect(await probe("/push")).toEqual({ state: "failed", reason: "connection refused" });
});

it.each([
  [`https://hc-ping.com/${CHECK}`, true],
  ["https://hc-ping.com/abcdefghijklmnopqrstuv/nightly?create=1", true],
  [`https://hc-ping.com/${CHECK}/0`, false],
  [`https://monitor.lan/${CHECK}`, false],
])("recognizes Healthchecks in %s", (address, expected) => {
  expect(isHealthchecks(new URL(address))).toBe(expected);
});
