import { expect, it, vi } from "vitest";
import type { TalosClient } from "./client.ts";
import { listServices } from "./services.ts";
import { callNode } from "./single-response.ts";

vi.mock("./single-response.ts");

it.each([
  ["Failed", "Failed to run pre stage: failed to pull image"],
  ["Running", "connection refused"],
])("says why a service that is %s is unhealthy", async (state, message) => {
  const isFailed = state === "Failed";
  const events = { events: [{ msg: isFailed ? message : "Started task kubelet" }] };
  const health = { unknown: false, healthy: false, lastMessage: isFailed ? "service not running" : message };
  vi.mocked(callNode).mockResolvedValue({ services: [{ id: "kubelet", state, events, health }] });
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the call is replaced
  expect(await listServices({} as TalosClient)).toEqual([
    { id: "kubelet", state, health: "unhealthy", message },
  ]);
});
