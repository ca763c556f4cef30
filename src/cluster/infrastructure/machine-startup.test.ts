import { setTimeout as delay } from "node:timers/promises";
import { expect, test } from "vitest";
import { fortressNode } from "../../../test/fixtures/talos/castle.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import { tryPoll } from "../../support/poll.ts";
import { MachineStartup } from "./machine-startup.ts";

const nodes = ["cp-1", "worker-1"].map((name) => ({ ...fortressNode("worker", 1), name }));

test("a node is late only after its machine has run for the whole timeout", async () => {
  const startup = new MachineStartup(nodes, () => undefined);
  let late = false;
  const waiting = tryPoll(async () => undefined, {
    interval: 1,
    timeout: 20,
    startAfter: startup.whenRunning("cp-1"),
  });
  void waiting.then(() => (late = true));
  await delay(60);
  expect(late).toBe(false);
  startup.markRunning(["worker-1"]);
  await delay(60);
  expect(late).toBe(false);
  startup.markRunning(["cp-1"]);
  expect(await waiting).toBeUndefined();
});

test("MachineStartup reports which nodes it waits for, and why", () => {
  const events: StepEvent[] = [];
  const startup = new MachineStartup(nodes, (event) => events.push(event));
  startup.markRunning(["cp-1"]);
  expect(events.at(-1)).toMatchObject({
    id: "configure",
    message: "waiting for cp-1 to respond; waiting for worker-1 to be created",
    done: 0,
    total: 2,
  });
  startup.markConfigured("cp-1");
  startup.markRunning(["cp-1", "worker-1"]);
  expect(events.at(-1)).toMatchObject({ message: "waiting for worker-1 to respond", done: 1 });
});
