import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { readWorkloads } from "./workloads.ts";

const READY = { conditions: [{ type: "Ready", status: "True" }] };

/** Reads a workload whose pods have these statuses. */
async function read(kind: string, ...statuses: readonly object[]) {
  const metadata = { namespace: "shop", ownerReferences: [{ kind, name: "cart" }] };
  const stub = await StubApi.open(() => ({
    body: { items: statuses.map((status) => ({ metadata, status })) },
  }));
  onTestFinished(() => stub.close());
  return (await readWorkloads(stub.api, new AbortController().signal)).get(`${kind} shop/cart`);
}

it("ignores the pod that a node's shutdown has left behind", async () => {
  expect(await read("ReplicaSet", { phase: "Succeeded" }, READY)).toMatchObject({
    notReadyReason: undefined,
  });
});

it.each(["DaemonSet", "StatefulSet"])("a %s is not ready while one of its pods has failed", async (kind) => {
  expect(await read(kind, { phase: "Failed" }, READY)).toMatchObject({
    notReadyReason: "its pod is not ready",
  });
});

it.each([
  [{ waiting: { reason: "ImagePullBackOff" } }, "ImagePullBackOff: migrate:1", true],
  [{ running: {} }, "its init container has not finished", false],
])("explains a pod whose init container is %j", async (state, notReadyReason, lacksImage) => {
  const initContainerStatuses = [{ image: "migrate:1", state }];
  const containerStatuses = [{ state: { waiting: { reason: "PodInitializing" } } }];
  expect(await read("DaemonSet", { initContainerStatuses, containerStatuses })).toMatchObject({
    notReadyReason,
    lacksImage,
  });
});
