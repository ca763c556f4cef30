import { expect, it } from "vitest";
import type { ApiCall } from "../../clients/kubernetes/api.ts";
import { listHostFolders } from "./host-folders.ts";

const HOSTNAME = "kubernetes.io/hostname";

function mounting(path: string, { mount = {}, type = "", ...rest }: Record<string, unknown> = {}) {
  return {
    containers: [{ volumeMounts: [Object.assign({ name: "data" }, mount)] }],
    volumes: [{ name: "data", hostPath: { path, type } }],
    ...rest,
  };
}

const pod = (spec: object, metadata = {}) => ({
  metadata: { namespace: "home", name: "app", ...metadata },
  spec: { nodeName: "w1", ...spec },
});
const ownedBy = (kind: string, name: string) => ({ ownerReferences: [{ kind, name, controller: true }] });
const workload = (spec: object) => ({
  metadata: { namespace: "home", name: "app" },
  spec: { template: { spec } },
});
const volume = (path: string) => ({
  metadata: { name: "v" },
  spec: { hostPath: { path }, claimRef: { namespace: "home", name: "app" } },
});

function read(lists: Record<string, object[]>, exclude: string[] = []) {
  const call = async ({ path }: ApiCall) => ({
    status: 200,
    warnings: [],
    body: { items: lists[path.split("/").at(-1) ?? ""] ?? [] },
  });
  return listHostFolders({ call }, { exclude }, new AbortController().signal);
}

it("names a folder once for each node, by the workload of its pods", async () => {
  const spec = mounting("/var/media/", { mount: { subPath: "app" } });
  const metadata = { ...ownedBy("ReplicaSet", "app-5d"), labels: { "pod-template-hash": "5d" } };
  const pods = ["w1", "w1", "w2"].map((nodeName) => pod({ ...spec, nodeName }, metadata));
  expect(await read({ pods, deployments: [workload(spec)] })).toEqual(
    ["w1", "w2"].map((node) => ({ workload: "home/app", node, path: "/var/media/app", isExcluded: false })),
  );
});

it.each([
  [{}, undefined],
  [{ nodeSelector: { [HOSTNAME]: "host-1" } }, "w1"],
  [
    {
      affinity: {
        nodeAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: {
            nodeSelectorTerms: [{ matchExpressions: [{ key: HOSTNAME, operator: "In", values: ["w2"] }] }],
          },
        },
      },
    },
    "w2",
  ],
])("finds the folder of a workload without pods: %j", async (placement, node) => {
  const nodes = [{ metadata: { name: "w1", labels: { [HOSTNAME]: "host-1" } } }];
  const found = await read({ nodes, statefulsets: [workload(mounting("/var/media", placement))] });
  expect(found.map((folder) => folder.node)).toEqual([node]);
});

it.each(["/var/lib/nfs", "/var/lib/iscsi", "/var/lib/tailscale"])(
  "names a workload's folder even where an extension may have one: %s",
  async (path) => {
    expect(await read({ deployments: [workload(mounting(path))] })).toMatchObject([{ path }]);
  },
);

it("names a CronJob instead of its Jobs", async () => {
  const { metadata, spec } = workload(mounting("/var/dumps"));
  const cronjobs = [{ metadata, spec: { jobTemplate: { spec } } }];
  const pods = [pod(mounting("/var/dumps"), ownedBy("Job", "app-2901"))];
  expect(await read({ cronjobs })).toMatchObject([{ workload: "home/app", node: undefined }]);
  expect(await read({ cronjobs, pods })).toMatchObject([{ workload: "home/app", node: "w1" }]);
});

it.each([
  ["a read-only mount", pod(mounting("/var/media", { mount: { readOnly: true } }))],
  ["a volume that nothing mounts", pod(mounting("/var/media", { containers: [] }))],
  ["a socket", pod(mounting("/var/app/control", { type: "Socket" }))],
  ["a device", pod(mounting("/dev/dri"))],
  ["logs", pod(mounting("/var/log/pods"))],
  ["the kubelet's folder", pod(mounting("/var/lib/kubelet"))],
  ["a DaemonSet", pod(mounting("/var/media"), ownedBy("DaemonSet", "app"))],
  ["a static pod", pod(mounting("/var/media"), ownedBy("Node", "w1"))],
  ["a helper pod", pod(mounting("/var/media"), { name: "helper-pod-create-pvc-0a1b2c3d-0a1b-4c3d" })],
  ["castle's own pod", pod(mounting("/var/media"), { namespace: "castle-storage" })],
  ["Rook", pod(mounting("/var/lib/rook/mon-a"))],
  ["a folder inside a claim", pod(mounting("/var/claimed/photos"))],
])("leaves out %s", async (_, one) => {
  expect(await read({ pods: [one], persistentvolumes: [volume("/var/claimed")] })).toEqual([]);
});

it.each([
  ["/var/media", [], true],
  ["/var/me*", [], true],
  ["/var/other", [], false],
  ["home/*", [], true],
  ["home/app", [], true],
  ["home/app", [volume("/var/claimed")], false],
])("excludes by %s, with the volumes %j: %s", async (entry, persistentvolumes, isExcluded) => {
  const found = await read({ pods: [pod(mounting("/var/media"))], persistentvolumes }, [entry]);
  expect(found).toMatchObject([{ isExcluded }]);
});
