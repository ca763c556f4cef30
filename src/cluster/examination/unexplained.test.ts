import { expect, test } from "vitest";
import { healthyExamination } from "../../../test/fixtures/examination/healthy.ts";
import type { Examination } from "./examination.ts";
import { applyHealthRules, judgeHealth } from "./health.ts";
import { findUnexplained } from "./unexplained.ts";

const NODE = "fortress-cp-1";

function withCordonedNode(more: Partial<Examination> = {}): Examination {
  const { cluster, ...healthy } = healthyExamination();
  if (cluster.unreachable !== undefined) throw new Error("expected a cluster that responds");
  const nodes = cluster.nodes.map((node) => ({ ...node, unschedulable: node.name === NODE }));
  return { ...healthy, cluster: { ...cluster, nodes }, ...more };
}

function listCommands(examination: Examination): readonly (string | undefined)[] {
  return findUnexplained(applyHealthRules(examination), []).map(({ command }) => command);
}

test("the doctor shows the command of a check's finding, and health does not", () => {
  expect(listCommands(withCordonedNode())).toEqual([`castle kubectl -- uncordon ${NODE}`]);
  const shown = judgeHealth(withCordonedNode()).checks.flatMap(({ findings }) => findings);
  expect(shown.map((finding) => Object.keys(finding))).toEqual([["severity", "object", "message", "fix"]]);
});

test("the command changes with the fix, for a machine that is off and during a maintenance", () => {
  const powers = new Map([[NODE, "stopped" as const]]);
  expect(listCommands(withCordonedNode({ powers }))).toEqual(["castle up"]);
  const maintenance = new Map([["fortress-cp-2", "pve2"]]);
  expect(listCommands(withCordonedNode({ powers, maintenance }))).toEqual([
    "castle maintenance end pve2",
    "castle start",
  ]);
});
