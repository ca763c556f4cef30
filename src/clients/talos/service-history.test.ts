import { describe, expect, it } from "vitest";
import { getServiceHistory } from "./service-history.ts";
import { connectedNodes } from "../../../test/fixtures/talos/connected.ts";

const connected = connectedNodes();

const event = (state: string, seconds: number) => ({ msg: state, state, ts: { seconds, nanos: 0 } });

async function historyOf(state: string, ...events: object[]) {
  const ServiceList = (_: unknown, answer: (error: null, answer: object) => void) =>
    answer(null, { messages: [{ services: [{ id: "etcd", state, events: { events } }] }] });
  const client = await connected({ machine: { ServiceList } });
  return getServiceHistory(client, "etcd");
}

describe("a service's history", () => {
  it("has the time of the last state change and of the last start", async () => {
    const history = await historyOf(
      "Preparing",
      event("Starting", 100),
      event("Waiting", 101),
      event("Preparing", 105),
      event("Preparing", 109),
    );
    expect(history).toEqual({ state: "Preparing", since: new Date(105_000), started: new Date(100_000) });
  });

  it("does not count the exit of the process as a new start", async () => {
    const history = await historyOf(
      "Waiting",
      event("Starting", 100),
      event("Running", 110),
      event("Waiting", 120),
    );
    expect(history).toMatchObject({ since: new Date(120_000), started: new Date(100_000) });
  });

  it("has no times if the node has no events for the service", async () => {
    expect(await historyOf("Running")).toEqual({ state: "Running", since: undefined, started: undefined });
  });
});
