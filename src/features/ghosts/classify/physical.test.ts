import { expect, it } from "vitest";
import { healthyReport } from "../../../../test/fixtures/membership-report/healthy.ts";
import { classify } from "./classify.ts";
import type { NodeReport } from "./membership-report.ts";

it("finds no ghost in physical machines that are switched off", () => {
  const report = healthyReport();
  const off = new Set([report.nodes[2]?.name, report.nodes.at(-1)?.name]);
  const nodes = report.nodes.map(
    (node): NodeReport =>
      off.has(node.name) ? { name: node.name, machine: "unknown", answer: "silent" } : node,
  );
  const kubernetes = report.kubernetes?.map((node) => ({ ...node, ready: !off.has(node.name) }));
  expect(classify({ ...report, nodes, kubernetes })).toEqual([]);
});
