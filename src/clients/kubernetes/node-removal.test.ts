import { expect, onTestFinished, test } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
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

test("a drain ends although an evicted pod comes back to the cordoned node", async () => {
  let evictions = 0;
  const stub = await StubApi.open((method) => {
    if (method === "POST") evictions += 1;
    return {
      body: { items: [{ metadata: { name: "operator", namespace: "cni", uid: String(evictions) } }] },
    };
  });
  onTestFinished(() => stub.close());
  expect(await drain(stub.api, "cp-1", { timeout: 60_000 })).toEqual([]);
  expect(evictions).toBe(1);
});
