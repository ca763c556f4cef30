import { expect, it } from "vitest";
import {
  expectToReachUp,
  openScalableCluster,
  SCALABLE_SPEC,
} from "../../../test/fixtures/scalable-cluster.ts";
import { changeLedger, readLedger } from "../../cluster/infrastructure/ledger/ledger.ts";
import { getNode, replaceNode } from "./replace.ts";

const [PLANE, WORKER] = ["fort-cp-2", "fort-worker-1"];

it("an unknown name is refused with the names that exist", async () => {
  const { run } = await openScalableCluster();
  expect(() => getNode(run, "fort-cp-9")).toThrow(/no node fort-cp-9, only fort-cp-1, fort-cp-2/);
});

it.each([
  [undefined, "leave etcd"],
  ["stopped", "remove member"],
  ["missing", "remove member"],
  ["unreachable", "remove member"],
  ["foreign", "remove member"],
] as const)("a control plane in the state %s gets out of etcd by: %s", async (state, how) => {
  const { run, changes } = await openScalableCluster({ states: state ? { [PLANE]: state } : {} });
  await expectToReachUp(replaceNode(run, getNode(run, PLANE)));
  expect(changes).toEqual([`${how} ${PLANE}`, `delete ${PLANE}`]);
  const { missing, unfinished } = await readLedger(run.home);
  expect([missing, unfinished]).toEqual([[PLANE], undefined]);
});

it("a node with a data disk is shut down first, and keeps the disk", async () => {
  const { run, changes } = await openScalableCluster({ spec: `${SCALABLE_SPEC}storage: { size: 10GiB }\n` });
  await expectToReachUp(replaceNode(run, getNode(run, WORKER)));
  expect(changes).toEqual([`shut down ${WORKER}`, `delete ${WORKER}`]);
});

it.each([
  [undefined, []],
  ["empty", []],
  ["missing", []],
  ["unreachable", [`delete ${WORKER}`]],
] as const)("a resumed run that finds the new machine in the state %s does %j", async (state, expected) => {
  const { run, changes } = await openScalableCluster({ states: state ? { [WORKER]: state } : {} });
  await changeLedger(run.home, (ledger) => ({ ...ledger, missing: [WORKER] }));
  await expectToReachUp(replaceNode(run, getNode(run, WORKER)));
  expect(changes).toEqual(expected);
});

it("a resumed run finishes a second removal of the same node", async () => {
  const { run, changes } = await openScalableCluster();
  const unfinished = { verb: "replace", node: WORKER } as const;
  await changeLedger(run.home, (ledger) => ({ ...ledger, missing: [WORKER], unfinished }));
  await expectToReachUp(replaceNode(run, getNode(run, WORKER)));
  expect(changes).toEqual([`delete ${WORKER}`]);
});

it("a node that the plan does not delete is not touched", async () => {
  const { run, changes } = await openScalableCluster();
  const effects = [{ kind: "delete-machine", node: WORKER }] as const;
  await expect(replaceNode({ ...run, effects }, getNode(run, PLANE))).rejects.toMatchObject({
    code: "lifecycle/unplanned",
  });
  expect(changes).toEqual([]);
});
