import { expect, onTestFinished, test } from "vitest";
import { StubApi } from "../../test/fixtures/stub-api.ts";
import { drain } from "./node-removal.ts";

test("a drain evicts a pod once, and waits until it has ended", async () => {
  const metadata = { name: "web", namespace: "blog" };
  const looks = [
    [{ metadata }],
    [{ metadata: { ...metadata, deletionTimestamp: "2026-12-24T12:00:00Z" } }],
    [],
  ];
  const evicted: string[] = [];
  const stub = await StubApi.open((method, path) => {
    if (method === "GET") return { body: { items: looks.shift() } };
    evicted.push(path);
    return { body: {} };
  });
  onTestFinished(() => stub.close());
  expect(await drain(stub.api, "worker-1", { timeout: 60_000 })).toEqual([]);
  expect({ looks, evicted }).toEqual({ looks: [], evicted: ["/api/v1/namespaces/blog/pods/web/eviction"] });
});

test("no other pod is evicted until those of the first namespace have ended", async () => {
  const web = { metadata: { name: "web", namespace: "blog" } };
  const metadata = { name: "traefik", namespace: "traefik" };
  const ending = { metadata: { ...metadata, deletionTimestamp: "2026-12-24T12:00:00Z" } };
  const looks = [[web, { metadata }], [web, ending], [web], []];
  const calls: string[] = [];
  const stub = await StubApi.open((method, path) => {
    calls.push(method === "GET" ? "look" : (path.split("/").at(-2) ?? ""));
    return { body: method === "GET" ? { items: looks.shift() } : {} };
  });
  onTestFinished(() => stub.close());
  expect(await drain(stub.api, "worker-1", { timeout: 60_000, first: "traefik" })).toEqual([]);
  expect(calls).toEqual(["look", "traefik", "look", "look", "web", "look"]);
});
