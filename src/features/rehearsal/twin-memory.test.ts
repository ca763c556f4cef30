import { expect, test } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import type { Api } from "../../clients/kubernetes/model/read.ts";
import { encodeField as field } from "../../clients/etcd/protobuf.ts";
import { listSnapshotPods } from "../../cluster/backup/files/saved-pods.ts";
import { assertTwinFits, estimatePodMemory, measurePodMemory } from "./twin-memory.ts";

const GIB = 1024 ** 3;

test("the twin's memory includes the applications, and a node without statistics is named", async () => {
  const pods = [
    { podRef: { namespace: "shop", name: "db-0" }, memory: { workingSetBytes: 2 * GIB } },
    { podRef: { namespace: "shop", name: "starting" } },
    { podRef: { namespace: "kube-system", name: "kube-apiserver-a" }, memory: { workingSetBytes: GIB } },
  ];
  const api: Api = {
    call: async ({ path }) => ({ status: path.includes("cp-2") ? 503 : 200, warnings: [], body: { pods } }),
  };
  const events: StepEvent[] = [];
  const { signal } = new AbortController();
  const used = await measurePodMemory(
    { castle: fortress, report: (event) => events.push(event), signal },
    api,
  );
  expect(used).toBe(2 * GIB * (fortress.nodes.length - 1));
  expect(events).toEqual([{ type: "warning", message: expect.stringContaining("fortress-cp-2") }]);
  expect(() => assertTwinFits(fortress, 0, "", 8 * GIB)).not.toThrow();
  expect(() => assertTwinFits(fortress, used, "", 8 * GIB)).toThrow("for the cluster's pods, but only 8");
});

test.each([
  { request: "2Gi", phase: "Running", owner: "ReplicaSet", expected: 2 * GIB },
  { request: "1Mi", phase: "Running", owner: "ReplicaSet", expected: GIB / 16 },
  { request: "2Gi", phase: "Succeeded", owner: "Job", expected: 0 },
  { request: "2Gi", phase: "Running", owner: "DaemonSet", expected: 0 },
])(
  "a $owner's pod from another node with $request needs $expected",
  ({ request, phase, owner, expected }) => {
    const container = field(2, field(8, field(2, field(1, "memory"), field(2, field(1, request)))));
    const pod = field(
      2,
      field(1, field(13, field(1, owner))),
      field(2, container, field(10, "other")),
      field(3, field(1, phase)),
    );
    const state = { value: Buffer.concat([Buffer.from("k8s\0"), pod]), created: 1n, modified: 1n };
    expect(estimatePodMemory(listSnapshotPods(new Map([["/registry/pods/shop/a", state]])), fortress)).toBe(
      expected,
    );
  },
);
