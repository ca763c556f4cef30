import { request } from "node:http";
import { afterAll, beforeAll, expect, it } from "vitest";
import { parseSpec } from "../../spec/parse.ts";
import { History } from "./history.ts";
import { type DashboardServer, serveDashboard } from "./server.ts";
import { DashboardWatcher } from "./watcher.ts";

const parsed = parseSpec("castle: fortress\nhypervisor: lab\n", "castle.yaml");
if ("problems" in parsed) throw new Error("the spec has problems");
const { castle } = parsed;
const picture = { type: "image/png", content: Buffer.from("pixels") };
const never = () => new Promise<never>(() => {});
let looks = 0;
const now = () => new Date();
const watcher = new DashboardWatcher(castle, {
  sources: {
    spec: async () => castle,
    machines: () => {
      looks += 1;
      return never();
    },
    status: () => Promise.reject(new Error("no answer")),
    health: never,
    pages: async () => new Map([["blog", { page: {}, picture }]]),
    apps: never,
    runs: never,
    boots: never,
    metrics: never,
  },
  history: new History("/nowhere/dashboard.json", now),
  now,
});
const addresses: URL[] = [];
let server: DashboardServer;

beforeAll(async () => {
  server = await serveDashboard({
    port: 0,
    watchers: [watcher],
    files: new Map([["/index.html", { type: "text/html", content: Buffer.from("page") }]]),
    onAddress: (address) => void addresses.push(new URL(address)),
  });
});
afterAll(() => server.close());

/** @returns status, headers and the first piece of the body */
function get(path: string, headers: Readonly<Record<string, string>> = {}) {
  return new Promise<{ status: number | undefined; cookie: string; text: string }>((resolve, reject) => {
    const call = request({ host: "127.0.0.1", port: server.port, path, headers }, (response) => {
      const cookie = response.headers["set-cookie"]?.[0] ?? "";
      const end = (text: string) => {
        resolve({ status: response.statusCode, cookie, text });
        call.destroy();
      };
      response.once("data", (chunk: Buffer) => end(chunk.toString()));
      response.once("end", () => end(""));
    });
    call.on("error", reject);
    call.end();
  });
}

it("the printed URL opens the page once, in one browser, and then a new URL is printed", async () => {
  const [first] = addresses;
  const path = `${first?.pathname}${first?.search}`;
  expect(await get("/")).toMatchObject({ status: 403 });
  const { status, cookie } = await get(path);
  expect(status).toBe(303);
  expect(cookie).toMatch(/HttpOnly; SameSite=Strict/);
  expect(await get(path)).toMatchObject({ status: 403 });
  expect(addresses).toHaveLength(2);
  const headers = { cookie: cookie.split(";")[0] ?? "" };
  expect(await get("/", headers)).toMatchObject({ status: 200, text: "page" });
  // A name that leads here by somebody's DNS, and a page of somebody else's.
  expect(await get("/", { ...headers, host: `evil.example:${server.port}` })).toMatchObject({ status: 403 });
  expect(await get("/events", { ...headers, origin: "https://evil.example" })).toMatchObject({ status: 403 });
  expect(looks).toBe(0);
  expect((await get("/events", headers)).text).toContain('"castles":["fortress"]');
  expect(looks).toBe(1);
  expect(await get("/picture?castle=0&site=blog", headers)).toMatchObject({ status: 200, text: "pixels" });
  expect(await get("/picture?castle=0&site=blog")).toMatchObject({ status: 403 });
  expect(await get("/picture?castle=0&site=shop", headers)).toMatchObject({ status: 404 });
});
