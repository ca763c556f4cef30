import { expect, it } from "vitest";
import { fortress } from "../../../../test/fixtures/talos/castle.ts";
import { formatClient } from "../../../clients/kubernetes/api-clients.ts";
import type { Api } from "../../../clients/kubernetes/model/read.ts";
import { adviseRestarts, groupApiClients } from "./kubernetes-clients.ts";

const TOKEN = {
  projected: { sources: [{ serviceAccountToken: {} }, { configMap: { name: "kube-root-ca.crt" } }] },
};

function buildPod(id: string, kind: string | undefined, spec: object = {}) {
  const [namespace, name] = id.split("/");
  const ownerReferences = kind === undefined ? [] : [{ kind, name, controller: true }];
  return {
    metadata: { namespace, name, ownerReferences },
    spec: { serviceAccountName: "bound", volumes: [TOKEN], ...spec },
  };
}

const bound = (namespace: string) => ({ kind: "ServiceAccount", name: "bound", namespace });
const agent = { hostNetwork: true, volumes: [{ hostPath: { path: "/etc/cni/net.d" } }] };
const RESPONSES: Readonly<Record<string, unknown>> = {
  pods: {
    items: [
      buildPod("kube-system/kube-proxy", "DaemonSet"),
      buildPod("kube-system/kube-proxy", "DaemonSet"),
      buildPod("kube-system/manual", "DaemonSet"),
      buildPod("calico/calico-node", "DaemonSet"),
      buildPod("traefik/traefik", "StatefulSet"),
      buildPod("shop/db-1", "Cluster"),
      buildPod("shop/web", "StatefulSet", { serviceAccountName: "default" }),
      buildPod("shop/no-token", undefined, { volumes: [] }),
      buildPod("shop/dump", "Job"),
    ],
  },
  rolebindings: {
    items: [{ metadata: { namespace: "shop" }, subjects: [{ kind: "ServiceAccount", name: "bound" }] }],
  },
  clusterrolebindings: {
    items: [
      {
        subjects: [
          bound("kube-system"),
          bound("calico"),
          { kind: "Group", name: "system:serviceaccounts:traefik" },
        ],
      },
    ],
  },
  manual: { spec: { updateStrategy: { type: "OnDelete" } } },
  "calico-node": { spec: { template: { spec: agent } } },
};

function serve(responses: typeof RESPONSES): Api {
  return {
    call: async ({ path }) => ({
      status: 200,
      warnings: [],
      body: responses[path.replaceAll(/\?.*|.*\//g, "")] ?? {},
    }),
  };
}

it("no advice stops a pod that serves volumes", async () => {
  const driver = { volumes: [TOKEN, { hostPath: { path: "/var/lib/kubelet/plugins_registry/" } }] };
  const items = [
    buildPod("ceph/rook-ceph-osd-0", "Deployment"),
    buildPod("ceph/rook-ceph-operator", "Deployment"),
    buildPod("longhorn/instance-manager-1", "InstanceManager"),
    buildPod("zfs/node", "DaemonSet", driver),
    buildPod("shop/web", "StatefulSet"),
  ];
  const subjects = ["ceph", "longhorn", "zfs"].map(bound);
  const api = serve({ ...RESPONSES, pods: { items }, clusterrolebindings: { items: [{ subjects }] } });
  expect(await adviseRestarts({ castle: fortress, signal: new AbortController().signal }, api)).toEqual([
    expect.stringContaining("rollout restart deployment/rook-ceph-operator"),
    expect.stringContaining("rollout restart statefulset/web"),
    expect.stringMatching(/rook-ceph-osd-0.*instance-manager-1.*zfs\/node.*castle reboot/),
  ]);
});

it("castle restarts the API clients of Kubernetes and the pod network, and names those of the user", async () => {
  const api = serve(RESPONSES);
  const { own, others } = await groupApiClients(
    { castle: fortress, signal: new AbortController().signal },
    api,
  );
  expect(own.map(formatClient)).toEqual(["DaemonSet kube-system/kube-proxy", "DaemonSet calico/calico-node"]);
  expect(others.map(formatClient)).toEqual([
    "DaemonSet kube-system/manual",
    "StatefulSet traefik/traefik",
    "Pod shop/db-1",
  ]);
});
