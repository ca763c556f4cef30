import { describe, expect, it } from "vitest";
import { openScalableCluster, SCALABLE_SPEC } from "../../../test/fixtures/scalable-cluster.ts";
import type { EffectKind } from "../../cluster/infrastructure/effects.ts";
import { planShiftEdit } from "../../cluster/node/spec-edit.ts";
import type { NodeChangePlan } from "../../cluster/plan/node-change-plan.ts";
import { planReplace, planScale, planShift } from "./change-plan.ts";
import { getNode } from "./replace.ts";

const WITH_STORAGE = `${SCALABLE_SPEC}storage: { size: 10GiB }\n`;

function listNodes({ effects }: NodeChangePlan, kind: EffectKind): readonly string[] {
  return effects.flatMap((effect) => (effect.kind === kind && "node" in effect ? effect.node : []));
}

describe("the plan of a scale", () => {
  it("deletes the leaving nodes with their empty data disks, and asks first", async () => {
    const { run, planEdit, changes } = await openScalableCluster({ spec: WITH_STORAGE });
    const plan = await planScale(run, await planEdit({ workers: 2 }));
    for (const kind of ["drain", "delete-machine", "delete-data-disk"] as const)
      expect(listNodes(plan, kind)).toEqual(["fort-worker-3"]);
    expect([plan.question, changes]).toEqual(["remove fort-worker-3 from cluster fort", []]);
  });

  it("asks nothing if it only adds nodes", async () => {
    const { run, planEdit } = await openScalableCluster();
    const plan = await planScale(run, await planEdit({ workers: 4 }));
    expect([plan.question, listNodes(plan, "create-machine")]).toEqual([undefined, ["fort-worker-4"]]);
  });

  it("finishes only an interrupted scale to the same numbers", async () => {
    const { run, planEdit } = await openScalableCluster();
    const { finishes } = await planScale(run, await planEdit({ workers: 2 }));
    const scale = { verb: "scale", controlPlanes: 3, leaving: ["fort-worker-3"] } as const;
    expect([2, 1].map((workers) => finishes?.({ ...scale, workers }))).toEqual([true, false]);
  });
});

describe("the plan of a replacement", () => {
  it("keeps the data disk, and finishes only an operation on the same node", async () => {
    const { run } = await openScalableCluster({ spec: WITH_STORAGE });
    const plan = await planReplace(run, getNode(run, "fort-worker-1"));
    expect(listNodes(plan, "delete-machine")).toEqual(["fort-worker-1"]);
    expect(listNodes(plan, "delete-data-disk")).toEqual([]);
    const finishes = (node: string) => plan.finishes?.({ verb: "ghosts", node });
    expect(["fort-worker-1", "fort-worker-2"].map(finishes)).toEqual([true, false]);
  });

  it.each([
    ["fort-cp-1", true],
    ["fort-cp-3", false],
  ])("of %s, while fort-cp-3 is off, is refused: %s", async (name, isRefused) => {
    const { run } = await openScalableCluster({ states: { "fort-cp-3": "stopped" } });
    const { votes } = await planReplace(run, getNode(run, name));
    expect(votes.some(({ judged }) => judged.verdict === "refused")).toBe(isRefused);
  });
});

it("the plan of a shift wipes and deletes every node, and refuses an address that is in use", async () => {
  const { run, source, occupants } = await openScalableCluster();
  occupants.set("192.168.1.112", "AA:BB:CC:00:00:01");
  const plan = await planShift(run, await planShiftEdit(run, source, { to: "192.168.1.111" }));
  const names = run.castle.nodes.map(({ name }) => name);
  expect([listNodes(plan, "wipe"), listNodes(plan, "delete-machine")]).toEqual([names, names]);
  expect(plan.question).toBe("wipe all 6 nodes of cluster fort and recreate it at 192.168.1.111");
  expect(plan.refusals).toMatchObject([{ code: "lifecycle/address-taken" }]);
});
