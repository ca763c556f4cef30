import { expect, it } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import { type NodeState, reachableNodes } from "../examination.ts";
import { dataDisks } from "./data-disks.ts";
import { judge } from "../../../../test/fixtures/examination/diagnose.ts";

it.each<[NodeState["dataDisk"], object]>([
  [{ size: 100, free: 16 }, []],
  [{ size: 100, free: 14 }, [{ severity: "warning", message: expect.stringContaining("86% full") }]],
  [{ size: 100, free: 0 }, [{ severity: "critical" }]],
  ["not mounted", [{ severity: "critical", fix: "castle up" }]],
  [undefined, { unknown: expect.stringContaining("did not list") }],
])("judges the data disk %o", (dataDisk, verdict) => {
  const healthy = healthyExamination();
  const [first, ...others] = reachableNodes(healthy);
  if (first === undefined) throw new Error("the fixture has nodes");
  const nodes = [{ ...first, node: { ...first.node, storage: { size: 1 } }, dataDisk }, ...others];
  expect(judge(dataDisks, { ...healthy, nodes })).toMatchObject(verdict);
});
