import { expect, test } from "vitest";
import { healthyExamination } from "../../../test/fixtures/examination/healthy.ts";
import { judgeHealth } from "./health.ts";

function listFindings(...off: readonly string[]) {
  const examination = healthyExamination();
  const { checks } = judgeHealth({
    ...examination,
    nodes: examination.nodes.map((one) =>
      off.includes(one.node.name) ? { node: one.node, unreachable: "timeout" } : one,
    ),
    powers: new Map(off.map((name) => [name, "stopped"])),
    maintenance: new Map([["fortress-worker-2", "pve2"]]),
  });
  return checks.flatMap(({ findings }) => findings.map(({ object, fix }) => [object, fix]));
}

test("a host in maintenance is reported in place of its unreachable nodes", () => {
  expect(listFindings("fortress-worker-2")).toEqual([["pve2", "castle maintenance end pve2"]]);
});

test("another machine that is off gets a fix that works during the maintenance", () => {
  expect(listFindings("fortress-worker-1", "fortress-worker-2")).toContainEqual([
    "fortress-worker-1",
    "castle start",
  ]);
});
