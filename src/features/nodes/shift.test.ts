import { expect, it } from "vitest";
import { memoryStore } from "../../../test/fixtures/memory-store.ts";
import {
  expectToReachUp,
  openScalableCluster,
  SCALABLE_SPEC,
} from "../../../test/fixtures/scalable-cluster.ts";
import { planShiftEdit } from "../../cluster/node/spec-edit.ts";
import { shiftCastle } from "./shift.ts";

const RANGE =
  "loadBalancer: { pool: 192.168.1.240-192.168.1.245 }\ngitops: { repository: https://git.invalid/a.git }\nregistry: registry.invalid/fort\n";

it("a shift deletes every machine before it edits castle.yaml", async () => {
  const { run: created, source, changes, hooks, readSpec } = await openScalableCluster();
  const run = { ...created, store: memoryStore() };
  const edit = await planShiftEdit(run, source, { to: "192.168.1.111" });
  hooks.beforeDelete = async () => expect(await readSpec()).toBe(SCALABLE_SPEC);
  await expectToReachUp(shiftCastle(run, edit));
  expect(changes).toEqual(run.castle.nodes.map(({ name }) => `delete ${name}`));
  expect(await readSpec()).toContain("192.168.1.111");
});

it("a shift deletes no machine if a node has another cluster's secrets", async () => {
  const { run, source, changes, readSpec } = await openScalableCluster({
    states: { "fort-cp-3": "foreign" },
  });
  const edit = await planShiftEdit(run, source, { to: "192.168.1.111" });
  await expect(shiftCastle(run, edit)).rejects.toMatchObject({ code: "lifecycle/foreign-node" });
  expect([changes, await readSpec()]).toEqual([[], SCALABLE_SPEC]);
});

it("a shift of only the load balancers' range touches no machine", async () => {
  const { run, source, changes, readSpec } = await openScalableCluster({ spec: SCALABLE_SPEC + RANGE });
  const pool = "192.168.1.246-192.168.1.250";
  await expectToReachUp(shiftCastle(run, await planShiftEdit(run, source, { to: "192.168.1.211", pool })));
  expect(changes).toEqual([]);
  expect(await readSpec()).toContain(pool);
});
