import { expect, it } from "vitest";
import { partial } from "../../../../test/fixtures/partial.ts";
import { openScalableCluster, SCALABLE_SPEC } from "../../../../test/fixtures/scalable-cluster.ts";
import type { MachineProvider } from "../../../clients/machines/provider.ts";
import { findRemainingWorkers } from "./without-cluster.ts";

const [PLANE, WORKER] = ["fort-cp-1", "fort-worker-1"];

it.each([
  ["empty", "empty", []],
  ["missing", "missing", []],
  ["missing", "stopped", [WORKER]],
  ["empty", "foreign", [WORKER]],
  ["stopped", "empty", undefined],
  ["unreachable", "missing", undefined],
  ["foreign", "empty", undefined],
] as const)(
  "with a control plane that is %s and a worker that is %s, the phases are skipped for %j",
  async (plane, worker, expected) => {
    const states = { [PLANE]: plane, [WORKER]: worker };
    const { run } = await openScalableCluster({
      spec: SCALABLE_SPEC.replaceAll("count: 3", "count: 1"),
      states,
    });
    const machines = run.castle.nodes.flatMap((node) =>
      states[node.role === "worker" ? WORKER : PLANE] === "missing" ? [] : { ...node, tags: [] },
    );
    const provider = partial<MachineProvider>({ list: async () => machines });
    const infrastructure = { ...run.infrastructure, provider: async () => provider };
    expect((await findRemainingWorkers({ ...run, infrastructure }))?.map(({ name }) => name)).toEqual(
      expected,
    );
  },
);
