import { type ServerUnaryCall, type sendUnaryData, status } from "@grpc/grpc-js";
import { afterEach, expect, it } from "vitest";
import { type FakeNode, credentials, fakeNode } from "../../../test/fixtures/talos/node.ts";
import { queryOwnershipWithRetry, queryOwnership } from "./node-ownership.ts";

let node: FakeNode | undefined;
afterEach(() => node?.stop());

const Get =
  (stage: string) =>
  (_call: ServerUnaryCall<object, object>, reply: sendUnaryData<object>): void => {
    const yamlSpec = `stage: ${stage}\nstatus:\n    ready: false\n    unmetConditions: []\n`;
    reply(null, { resource: { metadata: { id: "machine" }, spec: { yamlSpec } } });
  };

async function found(...args: Parameters<typeof fakeNode>) {
  node = await fakeNode(...args);
  const endpoint = { host: "127.0.0.1", port: node.port };
  return await queryOwnership({ endpoint, credentials: credentials("fortress"), deadline: 2_000 });
}

it("recognizes a node of this cluster", async () => {
  expect(await found({ resources: { Get: Get("booting") } })).toEqual({
    kind: "ours",
    stage: "booting",
    ready: false,
  });
});

it("recognizes a node in maintenance mode as new", async () => {
  const answer = await found(
    { resources: { Get: Get("maintenance") } },
    { castle: "stranger", maintenance: true },
  );
  expect(answer).toEqual({ kind: "new" });
});

it("recognizes a node of another cluster", async () => {
  expect(await found({ resources: { Get: Get("running") } }, { castle: "stranger" })).toEqual({
    kind: "stranger",
  });
});

it("reports why a node does not respond", async () => {
  const answer = await found({
    resources: {
      Get: (_call: ServerUnaryCall<object, object>, reply: sendUnaryData<object>) =>
        reply({ code: status.UNAVAILABLE, details: "machined is not up" }),
    },
  });
  expect(answer).toEqual({
    kind: "silent",
    reason: expect.stringContaining("machined is not up") as unknown,
  });
});

it("retries an unresponsive node until the timeout", async () => {
  let callCount = 0;
  node = await fakeNode({
    resources: {
      Get: (call: ServerUnaryCall<object, object>, reply: sendUnaryData<object>) => {
        callCount += 1;
        if (callCount > 1) Get("running")(call, reply);
      },
    },
  });
  const endpoint = { host: "127.0.0.1", port: node.port };
  const query = { endpoint, credentials: credentials("fortress"), deadline: 1_000 };
  expect(await queryOwnershipWithRetry(query, 60_000)).toMatchObject({ kind: "ours", stage: "running" });
  node.stop();
  expect(await queryOwnershipWithRetry(query, 100)).toMatchObject({ kind: "silent" });
});
