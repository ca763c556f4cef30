import { describe, expect, it } from "vitest";
import { memoryStore } from "../../../test/fixtures/memory-store.ts";
import { openScalableCluster, SCALABLE_SPEC } from "../../../test/fixtures/scalable-cluster.ts";
import type { EffectKind } from "../../cluster/infrastructure/effects.ts";
import type { NodeChangePlan } from "../../cluster/plan/node-change-plan.ts";
import { planRebuild, planReset } from "./plan.ts";

function listNodes({ effects }: NodeChangePlan, kind: EffectKind): readonly string[] {
  return effects.flatMap((effect) => (effect.kind === kind && "node" in effect ? effect.node : []));
}

describe("the plan of a reset", () => {
  const spec = SCALABLE_SPEC.replaceAll("count: 3", "count: 1");

  it.each([
    ["stopped", ["start", "wipe"], []],
    ["unreachable", ["wipe"], []],
    ["empty", [], []],
    ["missing", [], []],
    ["foreign", [], ["lifecycle/foreign-node"]],
  ] as const)("for a node that is %s has the effects %j and the refusals %j", async (state, kinds, codes) => {
    const plan = await planReset(
      (await openScalableCluster({ spec, states: { "fort-worker-1": state } })).run,
    );
    const effects = plan.effects.filter((effect) => "node" in effect && effect.node === "fort-worker-1");
    expect([effects.map(({ kind }) => kind), plan.refusals?.map(({ code }) => code)]).toEqual([kinds, codes]);
  });

  it("is refused without the cluster's credentials", async () => {
    const { run } = await openScalableCluster();
    await expect(planReset({ ...run, store: memoryStore() })).rejects.toMatchObject({
      hint: expect.stringContaining("castle secrets recover"),
    });
  });

  it("gets only the missing machines added by a rebuild", async () => {
    const { run } = await openScalableCluster({ spec, states: { "fort-worker-1": "missing" } });
    const plan = planRebuild(run.castle, await planReset(run), false);
    expect(listNodes(plan, "create-machine")).toEqual(["fort-worker-1"]);
  });
});
