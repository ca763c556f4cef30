import { expect, it } from "vitest";
import type { ApiCall } from "../kubernetes/api.ts";
import { listLostVolumes } from "./locations.ts";

const csi = (driver: string, volumeAttributes = {}) => ({
  csi: { driver, volumeHandle: "v", volumeAttributes },
});
const pinnedTo = (...values: string[]) => ({
  local: { path: "/var/v" },
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ values }] }] } },
});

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
    "/api/v1/services": [{ spec: { clusterIP: "10.96.0.7" } }],
    "/apis/longhorn.io/v1beta2/replicas": [
      { spec: { volumeName: "v", nodeID: "a", healthyAt: "then" } },
      { spec: { volumeName: "v", nodeID: "b", healthyAt: "then" } },
      { spec: { volumeName: "v", nodeID: "failed", healthyAt: "then", failedAt: "later" } },
      { spec: { volumeName: "v", nodeID: "rebuilding" } },
      { spec: { volumeName: "other", nodeID: "c", healthyAt: "then" } },
    ],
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

it.each([pinnedTo("a", "b"), csi("driver.longhorn.io")])("only the last copy counts for %j", async (spec) => {
  expect(await listLost(spec, ["a"])).toEqual([]);
  expect(await listLost(spec, ["a", "b"])).toEqual(["v (blog/data)"]);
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
