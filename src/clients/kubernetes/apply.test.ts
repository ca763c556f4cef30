import { setTimeout as delay } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { applyObjects, PARALLEL_CALLS } from "./apply.ts";

/** Applies objects of one kind to a server that takes `duration` milliseconds for each. */
async function countCalls(kind: string, count: number, duration: number) {
  const calls = { discovered: 0, applied: 0, atOnce: 0 };
  let open = 0;
  const stub = await StubApi.open(async (method, path) => {
    if (path === "/apis/group/v1") {
      calls.discovered += 1;
      return { body: { resources: [{ name: "objects", kind, namespaced: false }] } };
    }
    if (method === "PATCH") {
      calls.applied += 1;
      calls.atOnce = Math.max(calls.atOnce, ++open);
      await delay(duration);
      open -= 1;
    }
    return { body: { metadata: {}, status: { conditions: [{ type: "Established", status: "True" }] } } };
  });
  onTestFinished(() => stub.close());
  const objects = Array.from({ length: count }, (_, index) => ({
    apiVersion: "group/v1",
    kind,
    metadata: { name: `object-${index}` },
  }));
  await applyObjects(stub.api, objects);
  return calls;
}

it("many objects share one discovery and a few connections", async () => {
  const calls = await countCalls("Role", 20, 50);
  expect(calls).toMatchObject({ discovered: 1, applied: 20 });
  expect(calls.atOnce).toBeLessThanOrEqual(PARALLEL_CALLS);
});

it("a CustomResourceDefinition that is slow to apply is sent only once", async () => {
  expect(await countCalls("CustomResourceDefinition", 1, 3_000)).toEqual({
    discovered: 1,
    applied: 1,
    atOnce: 1,
  });
});
