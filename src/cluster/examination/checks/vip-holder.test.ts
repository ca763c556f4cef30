import { expect, test } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import { vipHolder } from "./vip-holder.ts";
import { judge } from "../../../../test/fixtures/examination/diagnose.ts";

test("an unreachable control plane may hold the VIP, unless its machine is off", () => {
  const healthy = healthyExamination();
  const nodes = healthy.nodes.map((one) =>
    one.node.role === "worker" ? one : { node: one.node, unreachable: "timeout" },
  );
  expect(judge(vipHolder, { ...healthy, nodes })).toEqual({
    unknown: expect.stringContaining("fortress-cp-1"),
  });
  const powers = new Map(nodes.map(({ node }) => [node.name, "stopped" as const]));
  expect(judge(vipHolder, { ...healthy, nodes, powers })).toMatchObject([{ severity: "critical" }]);
});
