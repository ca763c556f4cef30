import { expect, it } from "vitest";
import type { ApiCall } from "../../clients/kubernetes/api.ts";
import { listLostVolumes, locateVolumes } from "./locations.ts";

const csi = (driver: string, volumeAttributes = {}) => ({
  csi: { driver, volumeHandle: "v", volumeAttributes },
});
const pinnedBy = (key: string, operator: string, ...values: string[]) => ({
  local: { path: "/var/v" },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key, operator, values }] }] } },
});
const pinnedTo = (...names: string[]) => pinnedBy("kubernetes.io/hostname", "In", ...names);
const NODES = ["a", "b", "c", "failed", "rebuilding", "replaced", "dead", "wiped", "new-disk"];
const [EARLIER, THEN, LATER] = [1, 2, 3].map((day) => `2026-01-0${day}T00:00:00Z`);

function listLost(spec: object, nodes = ["a", "b"], annotations = {}) {
  const lists: Record<string, object[]> = {
    "/api/v1/persistentvolumes": [
      {
        metadata: { name: "v", annotations },
        spec: { ...spec, claimRef: { namespace: "blog", name: "data" } },
      },
    ],
    "/api/v1/pods": [
      {
        metadata: { namespace: "blog" },
        spec: { nodeName: "b", volumes: [{ name: "data", persistentVolumeClaim: { claimName: "data" } }] },
      },
      ...["a", "b"].map((nodeName) => ({
        metadata: { labels: { app: "rook-ceph-osd" } },
        spec: { nodeName },
      })),
    ],
    "/api/v1/nodes": NODES.map((name) => ({
      metadata: {
        name,
        creationTimestamp: name === "replaced" ? LATER : EARLIER,
        labels: {
          "kubernetes.io/hostname": name,
          "openebs.io/nodename": name,
          zone: name === "a" ? "attic" : "cellar",
        },
      },
      status: { conditions: [{ type: "Ready", status: name === "dead" ? "Unknown" : "True" }] },
    })),
    "/api/v1/services": [{ spec: { clusterIP: "10.96.0.7" } }],
    "/apis/longhorn.io/v1beta2/replicas": [
      { spec: { volumeName: "v", nodeID: "a", healthyAt: THEN } },
      { spec: { volumeName: "v", nodeID: "b", healthyAt: THEN } },
      { spec: { volumeName: "v", nodeID: "failed", healthyAt: THEN, failedAt: LATER } },
      { spec: { volumeName: "v", nodeID: "rebuilding" } },
      { spec: { volumeName: "v", nodeID: "removed", healthyAt: THEN } },
      { spec: { volumeName: "v", nodeID: "replaced", healthyAt: THEN } },
      { spec: { volumeName: "v", nodeID: "dead", healthyAt: THEN } },
      { spec: { volumeName: "v", nodeID: "wiped", healthyAt: THEN } },
      { spec: { volumeName: "v", nodeID: "new-disk", healthyAt: THEN } },
      { spec: { volumeName: "other", nodeID: "c", healthyAt: THEN } },
    ].map(({ spec }) => ({ spec: { ...spec, diskID: "first" } })),
    "/apis/longhorn.io/v1beta2/nodes": NODES.map((name) => {
      const conditions = [{ type: "Ready", status: name === "wiped" ? "False" : "True" }];
      const disk = { diskUUID: name === "new-disk" ? "second" : "first", conditions };
      return { metadata: { name }, status: { diskStatus: name === "c" ? null : { disk } } };
    }),
  };
  const call = ({ path }: ApiCall) =>
    Promise.resolve({ status: 200, body: { items: lists[path] ?? [] }, warnings: [] });
  return listLostVolumes({ call }, new AbortController().signal, nodes);
}

it.each([
  { hostPath: { path: "/var/v" } },
  csi("driver.longhorn.io"),
  csi("rook-ceph.rbd.csi.ceph.com"),
  csi("unknown.example"),
  { nfs: { server: "10.96.0.7" } },
  csi("smb.csi.k8s.io", { source: "//samba.files.svc.cluster.local/share" }),
])("a wipe of all nodes loses %j", async (spec) => {
  expect(await listLost(spec)).toEqual(["v (blog/data)"]);
});

it.each([
  { ...pinnedTo("a"), storageClassName: "castle" },
  { nfs: { server: "nas.example" } },
  { iscsi: { targetPortal: "192.0.2.1:3260" } },
  csi("csi.proxmox.sinextra.dev"),
])("a wipe of all nodes keeps %j", async (spec) => {
  expect(await listLost(spec)).toEqual([]);
});

it("an annotation overrides the driver", async () => {
  expect(await listLost(csi("unknown.example"), undefined, { "castle.dev/external": "true" })).toEqual([]);
  expect(await listLost(csi("nfs.csi.k8s.io"), undefined, { "castle.dev/external": "false" })).toHaveLength(
    1,
  );
});

it("a volume of Longhorn is lost with the last healthy replica on a node that still has it", async () => {
  expect(await listLost(csi("driver.longhorn.io"), ["a"])).toEqual([]);
  expect(await listLost(csi("driver.longhorn.io"), ["a", "b"])).toEqual(["v (blog/data)"]);
});

it.each([pinnedTo("a", "b"), pinnedBy("zone", "In", "attic"), pinnedBy("zone", "NotIn", "cellar")])(
  "any node that matches the affinity may have the only copy of %j",
  async (spec) => {
    expect(await listLost(spec, ["a"])).toEqual(["v (blog/data)"]);
    expect(await listLost(spec, ["c"])).toEqual([]);
  },
);

it("a volume stays on its machine when the Node is deleted", async () => {
  expect(await listLost(pinnedTo("removed"), ["removed"])).toEqual(["v (blog/data)"]);
  expect(await listLost(pinnedTo("removed"), ["a"])).toEqual([]);
});

it("a machine without a Node may be in any zone, but is not another host", async () => {
  expect(await listLost(pinnedBy("zone", "In", "attic"), ["removed"])).toEqual(["v (blog/data)"]);
  expect(await listLost(pinnedTo("a"), ["removed"])).toEqual([]);
  expect(await listLost(pinnedBy("openebs.io/nodename", "In", "a"), ["removed"])).toEqual([]);
});

it("a hostPath volume without an affinity is on the node of its pod", async () => {
  expect(await listLost({ hostPath: { path: "/var/v" } }, ["a"])).toEqual([]);
  expect(await listLost({ hostPath: { path: "/var/v" } }, ["b"])).toEqual(["v (blog/data)"]);
});

it("a volume of Rook is lost with the last host that has an OSD", async () => {
  expect(await listLost(csi("rook-ceph.rbd.csi.ceph.com"), ["a"])).toEqual([]);
  expect(await listLost(csi("rook-ceph.rbd.csi.ceph.com"), ["a", "b"])).toEqual(["v (blog/data)"]);
});

it("a volume whose location is unknown may be on any node", async () => {
  expect(await listLost(csi("unknown.example"), ["c"])).toEqual(["v (blog/data)"]);
});

const GENERATED = "pvc-5870de39-0c1f-4b7e-9a52-3d6f1e8b2c47";

it.each([
  [GENERATED, "nfs", true],
  [GENERATED, "", false],
  ["photos", "nfs", false],
])(
  "%s of class %j with a provisioner's annotation is provisioned: %s",
  async (name, storageClassName, isProvisioned) => {
    const annotations = { "pv.kubernetes.io/provisioned-by": "nfs.csi.k8s.io" };
    const volume = { metadata: { name, annotations }, spec: { ...csi("nfs.csi.k8s.io"), storageClassName } };
    const call = ({ path }: ApiCall) =>
      Promise.resolve({
        status: 200,
        body: { items: path.endsWith("volumes") ? [volume] : [] },
        warnings: [],
      });
    expect(await locateVolumes({ call }, new AbortController().signal)).toMatchObject([{ isProvisioned }]);
  },
);
