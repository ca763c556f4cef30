import type { ServerUnaryCall, sendUnaryData } from "@grpc/grpc-js";
import { expect, it, onTestFinished } from "vitest";
import { TalosClient } from "../../src/clients/talos/client.ts";
import { machineState } from "../../src/clients/talos/stage.ts";
import { waitForMaintenance } from "../fixtures/talos/maintenance.ts";
import { fakeNode } from "../fixtures/talos/node.ts";

/** Starts a node that reports these stages in turn, and returns a client without credentials. */
async function connect(stages: string[], options?: Parameters<typeof fakeNode>[1]): Promise<TalosClient> {
  const Get = (_call: ServerUnaryCall<object, object>, reply: sendUnaryData<object>) => {
    const now = stages.length > 1 ? stages.shift() : stages[0];
    const yamlSpec = `stage: ${now}\nstatus:\n    ready: true\n    unmetConditions: []\n`;
    reply(null, { resource: { metadata: { id: "machine", version: "1" }, spec: { yamlSpec } } });
  };
  const node = await fakeNode({ resources: { Get } }, options);
  const client = new TalosClient({ endpoint: { host: "127.0.0.1", port: node.port }, name: "fortress-cp-1" });
  onTestFinished(() => {
    client.close();
    node.stop();
  });
  return client;
}

it("waits through the boot stages", async () => {
  const client = await connect(["booting", "booting", "maintenance"], {
    castle: "stranger",
    maintenance: true,
  });
  await waitForMaintenance(client, { timeout: 5_000 });
  expect(await machineState(client)).toEqual({ stage: "maintenance", ready: true, unmet: [] });
});

it("times out with the last observed stage", async () => {
  const client = await connect(["installing"], { maintenance: true });
  await expect(waitForMaintenance(client, { timeout: 300 })).rejects.toMatchObject({
    code: "talos/unreachable",
    message: "fortress-cp-1 did not reach maintenance mode within 300 ms: its stage is installing",
  });
});

it("fails on a node that already has a configuration", async () => {
  await expect(waitForMaintenance(await connect(["running"]), { timeout: 5_000 })).rejects.toMatchObject({
    code: "talos/not-in-maintenance",
  });
});
