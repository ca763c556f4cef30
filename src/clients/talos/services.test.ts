import { expect, it } from "vitest";
import type { TalosClient } from "./client.ts";
import { listServices } from "./services.ts";

it.each([
  ["Failed", "Failed to run pre stage: failed to pull image"],
  ["Running", "connection refused"],
])("says why a service that is %s is unhealthy", async (state, message) => {
  const isFailed = state === "Failed";
  const events = { events: [{ msg: isFailed ? message : "Started task kubelet" }] };
  const health = { unknown: false, healthy: false, lastMessage: isFailed ? "service not running" : message };
  const messages = [{ metadata: null, services: [{ id: "kubelet", state, events, health }] }];
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- only this method is used
  const client = { call: () => Promise.resolve({ messages }) } as unknown as TalosClient;
  expect(await listServices(client)).toEqual([{ id: "kubelet", state, health: "unhealthy", message }]);
});
