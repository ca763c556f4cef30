import { expect, it } from "vitest";
import { Pods } from "../../kubernetes/model/pod.ts";
import { selectApplications } from "./stop-applications.ts";

function createPod(id: string, kind: string | undefined, spec: object = {}) {
  const [namespace, name] = id.split("/");
  const ownerReferences = kind === undefined ? [] : [{ kind, name, controller: true }];
  return Pods.shape.parse({
    metadata: { namespace, name, ownerReferences },
    spec: { nodeName: "worker", ...spec },
  });
}

it("stops applications first, and leaves storage drivers, the system, and pods without a controller to their nodes", () => {
  const volumes = [{ name: "registration", hostPath: { path: "/var/lib/kubelet/plugins_registry/" } }];
  const pods = [
    createPod("photos/server", "ReplicaSet"),
    createPod("photos/database", "Cluster"),
    createPod("photos/debug", undefined),
    createPod("photos/pending", "ReplicaSet", { nodeName: undefined }),
    createPod("rook-ceph/plugin", "DaemonSet", { volumes }),
    createPod("rook-ceph/osd", "ReplicaSet"),
    createPod("kube-system/coredns", "ReplicaSet"),
  ];
  expect(selectApplications(pods).map(({ metadata }) => metadata.name)).toEqual(["server", "database"]);
});
