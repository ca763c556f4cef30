import { expect, it } from "vitest";
import { healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import type { NodeExamination, NodeState, PodState } from "../examination.ts";
import { refreshStaticPods } from "./static-pods.ts";

const SCHEDULER = "kube-scheduler-fortress-cp-1";
const late = { id: `kube-system/${SCHEDULER}`, ready: false };

/** The first control plane while Talos has not asked the kubelet again. */
function lateNode(staticPods: NodeState["staticPods"], others: NodeState["state"]["unmet"] = []) {
  const [node] = healthyExamination().nodes;
  if (node === undefined || node.unreachable !== undefined) throw new Error("a healthy node answers");
  const unmet = [{ name: "staticPods", reason: `${late.id} not ready` }, ...others];
  return { ...node, staticPods, state: { stage: "running", ready: false, unmet } } satisfies NodeExamination;
}

const pod = (ready: boolean): PodState => ({
  namespace: "kube-system",
  name: SCHEDULER,
  node: "fortress-cp-1",
  ready,
});

it("a static pod counts as ready if Kubernetes reports it as ready", () => {
  expect(refreshStaticPods(lateNode([late]), [pod(true)])).toMatchObject({
    staticPods: [{ id: late.id, ready: true }],
    state: { stage: "running", ready: true, unmet: [] },
  });
});

it("a static pod that Talos has not reported yet is added", () => {
  expect(refreshStaticPods(lateNode([]), [pod(true)])).toMatchObject({
    staticPods: [{ id: late.id, ready: true }],
  });
});

it("a machine's other unmet conditions are kept", () => {
  const time = { name: "time", reason: "not synced" };
  expect(refreshStaticPods(lateNode([late], [time]), [pod(true)])).toMatchObject({
    state: { ready: false, unmet: [time] },
  });
});

it.each([
  ["calls it not ready", [pod(false)]],
  ["has no such pod", []],
])("a node's state is unchanged while Kubernetes %s", (_, pods) => {
  expect(refreshStaticPods(lateNode([late]), pods)).toEqual(lateNode([late]));
});
