import { describe, expect, it } from "vitest";
import {
  changeReport,
  healthyReport,
  memberId,
  preparingEtcd,
  runningEtcd,
} from "../../../../../test/fixtures/membership-report/healthy.ts";
import { classify } from "../classify.ts";
import type { MembershipReport } from "../membership-report.ts";

const verdicts = (membership: MembershipReport) =>
  classify(membership).map(({ class: name, subject, state }) => `${name} ${subject} ${state.kind}`);

/** A worker whose machine API does not respond. */
const unreachable = (kubelet: "trusted" | "foreign") =>
  changeReport(healthyReport(), { node: { name: "fortress-worker-1", answer: "silent", kubelet } });

describe("G8: a disk from another cluster", () => {
  it("is detected when the node uses a different CA", () => {
    const membership = changeReport(healthyReport(), { node: { name: "fortress-cp-1", answer: "foreign" } });
    expect(verdicts(membership)).toEqual(["G8 fortress-cp-1 ghost"]);
  });

  it("is detected on an unresponsive node whose kubelet does not trust the cluster's CA", () => {
    expect(verdicts(unreachable("trusted"))).toEqual([]);
    const [ghost] = classify(unreachable("foreign"));
    expect(ghost).toMatchObject({
      class: "G8",
      subject: "fortress-worker-1",
      cures: [{ kind: "reprovision", node: "fortress-worker-1" }],
      quorum: [],
      curable: true,
    });
    expect(ghost?.evidence[0]?.fact).toBe(
      "fortress-worker-1: its Talos API does not respond, and its kubelet does not trust this cluster's CA",
    );
  });

  it("is detected when etcd reports a different cluster", () => {
    const etcd = preparingEtcd(4, "other-cluster");
    expect(verdicts(changeReport(healthyReport(), { node: { name: "fortress-cp-1", etcd } }))).toEqual([
      "G8 fortress-cp-1 ghost",
    ]);
  });
});

describe("G8: a control plane whose member is listed", () => {
  it("is removed from etcd before its machine is recreated", () => {
    const membership = changeReport(healthyReport(), {
      node: { name: "fortress-cp-1", answer: "foreign", etcd: { ...runningEtcd("x"), healthy: false } },
    });
    const [ghost] = classify(membership);
    expect(ghost?.cures.map(({ kind }) => kind)).toEqual(["remove-member", "reprovision"]);
    expect(ghost?.quorum.map(({ step }) => step.kind)).toEqual(["remove", "add"]);
  });

  it("counts as one ghost, even if the member has a different name", () => {
    const renamed = changeReport(healthyReport(), {
      node: { name: "fortress-cp-1", answer: "foreign" },
      member: { id: memberId(0), name: "old-cp-1" },
    });
    expect(verdicts(renamed)).toEqual(["G8 fortress-cp-1 ghost"]);
    expect(classify(renamed)[0]?.cures[0]).toEqual({ kind: "remove-member", member: memberId(0) });
  });
});
