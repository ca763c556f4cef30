import { expect, it } from "vitest";
import { waitForDatabases } from "./wait-for-databases.ts";

it("reports a database without a ready instance, unless it is meant to have none", async () => {
  const items = [
    { metadata: { namespace: "db", name: "recovering" } },
    { metadata: { namespace: "db", name: "ready" }, status: { readyInstances: 1 } },
    { metadata: { namespace: "db", name: "asleep", annotations: { "cnpg.io/hibernation": "on" } } },
  ];
  const api = { call: () => Promise.resolve({ status: 200, body: { items }, warnings: [] }) };
  expect(await waitForDatabases(api, { signal: new AbortController().signal, timeout: 0 })).toMatchObject([
    { object: "Cluster db/recovering" },
  ]);
});
