import { expect, onTestFinished, test } from "vitest";
import { StubApi } from "../../../../test/fixtures/stub-api.ts";
import { drainIngressFirst } from "./ingress-first.ts";

const web = { metadata: { name: "web", namespace: "blog" } };
const traefik = { metadata: { name: "traefik", namespace: "traefik" } };

/** @param looks the node's pods at each poll; evictions are recorded by pod name */
async function drainWith(looks: object[][], timeout: number) {
  const calls: string[] = [];
  const stub = await StubApi.open((method, path) => {
    calls.push(method === "GET" ? "look" : (path.split("/").at(-2) ?? ""));
    return { body: method === "GET" ? { items: looks.shift() } : {} };
  });
  onTestFinished(() => stub.close());
  return { left: await drainIngressFirst(stub.api, "worker-1", { timeout }), calls };
}

test("no other pod is evicted until the ingress pod has terminated", async () => {
  const ending = { metadata: { ...traefik.metadata, deletionTimestamp: "2026-12-24T12:00:00Z" } };
  expect(await drainWith([[web, traefik], [web, ending], [web], [web], []], 60_000)).toEqual({
    left: [],
    calls: ["look", "traefik", "look", "look", "look", "web", "look"],
  });
});

test("an ingress pod that does not terminate does not prevent the eviction of other pods", async () => {
  const both = [web, traefik];
  const { left, calls } = await drainWith([both, both], 0);
  expect(left).toEqual(["blog/web", "traefik/traefik"]);
  expect(calls).toContain("web");
});
