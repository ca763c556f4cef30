import { expect, it, onTestFinished } from "vitest";
import { refusal, StubApi } from "../../../test/fixtures/stub-api.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { selectApplications, stopApplications } from "./stop-applications.ts";

function createPod(id: string, kind: string | undefined, spec: object = {}) {
  const [namespace, name] = id.split("/");
  const ownerReferences = kind === undefined ? [] : [{ kind, name, controller: true }];
  return Pods.shape.parse({
    metadata: { namespace, name, uid: id, labels: { app: name }, ownerReferences },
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

/** The pod policy serves a webhook that has to admit the deletion of db, and fails this many times. */
async function stop(failures: number, timeout: number) {
  const deleted: string[] = [];
  const warnings: string[] = [];
  const service = { namespace: "shop", name: "policy" };
  let attempts = 0;
  const stub = await StubApi.open((method, path) => {
    const last = path.replaceAll(/.*\/|\?.*/g, "");
    if (last === "db" && (attempts++ < failures || deleted.includes("policy")))
      return refusal(500, "failed calling webhook");
    if (method === "DELETE") deleted.push(last);
    const lists: Record<string, unknown> = {
      nodes: [{ metadata: { name: "worker" }, status: { conditions: [{ type: "Ready", status: "True" }] } }],
      pods: ["policy", "db"]
        .filter((name) => !deleted.includes(name))
        .map((name) => createPod(`shop/${name}`, "ReplicaSet")),
      services: [{ metadata: service, spec: { selector: { app: "policy" } } }],
      validatingwebhookconfigurations: [{ webhooks: [{ clientConfig: { service } }] }],
    };
    return { body: { items: lists[last] } };
  });
  onTestFinished(() => stub.close());
  const { signal } = new AbortController();
  const result = await stopApplications(
    { report: (event) => void (event.type === "warning" && warnings.push(event.message)), signal },
    stub.api,
    timeout,
  );
  return { ...result, deleted, warnings };
}

it("repeats a refused deletion, and stops webhooks last", async () => {
  expect(await stop(2, Infinity)).toMatchObject({ deleted: ["db", "policy"], incomplete: false });
});

it("names a pod whose deletion is always refused, and does not wait for it", async () => {
  expect(await stop(Infinity, 0)).toMatchObject({
    deleted: ["policy"],
    incomplete: true,
    warnings: [expect.stringContaining("shop/db (failed calling webhook)")],
  });
});
