import { describe, expect, it } from "vitest";
import { changeReport, healthyReport } from "../../../../test/fixtures/membership-report/healthy.ts";
import type { NodeReport, MembershipReport } from "./membership-report.ts";
import { findUnreachableNodes } from "./non-voters.ts";

/** The cluster with its second control plane's machine and machine API in the given state, and no report of its etcd. */
function withAnswer(changes: Pick<NodeReport, "answer"> & Partial<NodeReport>): MembershipReport {
  const membership = healthyReport();
  const nodes = membership.nodes.map((node) =>
    node.name === "fortress-cp-2" ? { name: node.name, machine: "running" as const, ...changes } : node,
  );
  return { ...membership, nodes };
}

describe("findUnreachableNodes", () => {
  it("names no node if all of them report", () => {
    expect(findUnreachableNodes(healthyReport())).toEqual([]);
  });

  it("names a running control plane that does not respond or does not report its etcd status", () => {
    const sentence = "fortress-cp-2 is powered on but did not report its etcd status in time";
    expect(findUnreachableNodes(withAnswer({ answer: "silent" }))).toEqual([sentence]);
    expect(findUnreachableNodes(withAnswer({ answer: "trusted" }))).toEqual([sentence]);
  });

  it("does not name a node that is powered off or belongs to another cluster", () => {
    expect(findUnreachableNodes(withAnswer({ answer: "silent", machine: "stopped" }))).toEqual([]);
    expect(findUnreachableNodes(withAnswer({ answer: "foreign" }))).toEqual([]);
  });

  it("names an unresponsive worker, unless its kubelet shows which cluster it belongs to", () => {
    const unreachable = { name: "fortress-worker-1", answer: "silent" } as const;
    expect(findUnreachableNodes(changeReport(healthyReport(), { node: unreachable }))).toEqual([
      "fortress-worker-1 is powered on but did not respond in time",
    ]);
    for (const kubelet of ["trusted", "foreign"] as const) {
      expect(
        findUnreachableNodes(changeReport(healthyReport(), { node: { ...unreachable, kubelet } })),
      ).toEqual([]);
    }
  });
});
