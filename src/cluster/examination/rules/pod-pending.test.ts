import { expect, test } from "vitest";
import { object, platformDoctorInput } from "../../../../test/fixtures/examination/platform.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { diagnose } from "../../../../test/fixtures/examination/diagnose.ts";

/** In the scheduler's own words. */
const REFUSAL = {
  type: "PodScheduled",
  status: "False",
  reason: "Unschedulable",
  message:
    "0/5 nodes are available: 2 Insufficient memory, 3 node(s) had untolerated taint(s). preemption: 0/5 nodes are available: 5 Preemption is not helpful for scheduling.",
};

/** A castle with a pod that no node has taken since then, and more. */
function diagnosePending(lastTransitionTime: string, ...more: readonly Manifest[]) {
  const pending = object({
    kind: "Pod",
    name: "web-2",
    namespace: "site-blog",
    labels: { app: "web", "pod-template-hash": "5d9c" },
    metadata: { ownerReferences: [{ kind: "ReplicaSet", name: "web-5d9c" }] },
    status: { conditions: [{ ...REFUSAL, lastTransitionTime }] },
  });
  return diagnose(platformDoctorInput({ objects: (healthy) => [...healthy, pending, ...more] }));
}

test("an unschedulable pod is reported by its workload, with the scheduler's reason and a fix", () => {
  expect(diagnosePending("2026-01-31T06:50:00Z")).toMatchObject([
    {
      disease: "pod-pending",
      object: "Deployment site-blog/web",
      message:
        "one of its pods cannot be scheduled: 0/5 nodes are available: 2 Insufficient memory, 3 node(s) had untolerated taint(s)",
      fix: "lower the resource requests, or add a worker: castle scale --workers N",
    },
  ]);
});

test("a pending pod is not reported in its first seconds, or while a node is unreachable", () => {
  const away = object({
    kind: "Node",
    name: "fortress-worker-2",
    status: { conditions: [{ type: "Ready", status: "Unknown" }] },
  });
  expect(diagnosePending("2026-01-31T06:59:50Z")).toEqual([]);
  expect(diagnosePending("2026-01-31T06:50:00Z", away)).toEqual([]);
});
