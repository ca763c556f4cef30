import { expect, it, onTestFinished } from "vitest";
import { StubApi } from "../../../test/fixtures/stub-api.ts";
import { readWorkloads } from "./workloads.ts";

/** Reads a DaemonSet whose pods have these statuses. */
async function read(...statuses: readonly object[]) {
  const metadata = { namespace: "shop", ownerReferences: [{ kind: "DaemonSet", name: "cart" }] };
  const stub = await StubApi.open(() => ({
    body: { items: statuses.map((status) => ({ metadata, status })) },
  }));
  onTestFinished(() => stub.close());
  return (await readWorkloads(stub.api, new AbortController().signal)).get("DaemonSet shop/cart");
}

it("ignores the pod that a node's shutdown has left behind", async () => {
  const ready = { conditions: [{ type: "Ready", status: "True" }] };
  expect(await read({ phase: "Succeeded" }, ready)).toMatchObject({ notReadyReason: undefined });
});

it.each([
  [{ waiting: { reason: "ImagePullBackOff" } }, "ImagePullBackOff: migrate:1", true],
  [{ running: {} }, "its init container has not finished", false],
])("explains a pod whose init container is %j", async (state, notReadyReason, lacksImage) => {
  const initContainerStatuses = [{ image: "migrate:1", state }];
  const containerStatuses = [{ state: { waiting: { reason: "PodInitializing" } } }];
  expect(await read({ initContainerStatuses, containerStatuses })).toMatchObject({
    notReadyReason,
    lacksImage,
  });
});
