import { expect, it } from "vitest";
import { respondWith, fakeCastles } from "../../../test/fixtures/talos/fake-castle.ts";
import { startStoppedKubelets } from "./kubelets.ts";

const fakeCastle = fakeCastles();

const SHUTTING_DOWN = "fortress-w-2";
/** The state of each kubelet on successive polls; the last one repeats. */
const STATES: Readonly<Record<string, readonly string[]>> = {
  "fortress-cp-1": ["Running"],
  // Talos itself starts this one again.
  "fortress-cp-2": ["Finished", "Waiting", "Finished", "Running"],
  "fortress-cp-3": ["Finished"],
  "fortress-w-1": ["Running", "Failed"],
  // Talos has stopped this one, and is now stopping the pods.
  [SHUTTING_DOWN]: ["Finished"],
};

it("starts kubelets that are stopped in two consecutive checks, except on a node that is shutting down", async () => {
  const started: string[] = [];
  const looks = new Map<string, number>();
  const end = new AbortController();
  const { run, clients, reports } = await fakeCastle(({ name }) => {
    const states = STATES[name];
    if (states === undefined) return undefined;
    const yamlSpec = `{ stage: ${name === SHUTTING_DOWN ? "shutting down" : "running"}, status: { ready: false } }`;
    return {
      resources: {
        Get: (_: unknown, reply: (error: null, answer: object) => void) =>
          reply(null, { resource: { metadata: { id: "machine" }, spec: { yamlSpec } } }),
      },
      machine: {
        ServiceList: respondWith(() => {
          const check = looks.get(name) ?? 0;
          looks.set(name, check + 1);
          const state = started.includes(name) ? "Running" : (states[check] ?? states.at(-1));
          if (check === 8) end.abort();
          return { services: [{ id: "kubelet", state, events: { events: [{ msg: "it ended" }] } }] };
        }),
        ServiceStart: respondWith(() => {
          started.push(name);
          return { resp: "" };
        }),
      },
    };
  });
  await startStoppedKubelets(run, clients, end.signal, 1);
  expect(started.toSorted()).toEqual(["fortress-cp-3", "fortress-w-1"]);
  expect(reports).toHaveLength(2);
  expect(reports).toContainEqual({
    type: "warning",
    message: "fortress-cp-3: its kubelet had stopped (it ended) and was restarted",
  });
});
