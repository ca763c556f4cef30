import { expect, test } from "vitest";
import { healthyExamination } from "../../../test/fixtures/examination/healthy.ts";
import { object } from "../../../test/fixtures/examination/platform.ts";
import type { Network } from "../../spec/castle.ts";
import { systemWorkloads } from "./checks/system-workloads.ts";
import { workloads as allWorkloads } from "./checks/workloads.ts";
import { putNetworkFirst } from "./rules/pod-network.ts";
import { createDoctorInput } from "./doctor-input.ts";
import type { Examination } from "./examination.ts";
import { clusterState } from "./examine/cluster.ts";
import { judgeHealth } from "./health.ts";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";
import { findUnexplained } from "./unexplained.ts";
import { diagnose, judge } from "../../../test/fixtures/examination/diagnose.ts";

const CILIUM = { cni: "cilium", kubeProxy: false } as const;
const NONE = { cni: "none", kubeProxy: false } as const;
const NO_CNI = {
  status: "False",
  message:
    "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady message:Network plugin returns error: cni plugin not initialized",
};

function agent(name: string, numberReady: number, namespace = "kube-system", counts = {}): Manifest {
  const template = { spec: { hostNetwork: true, volumes: [{ hostPath: { path: "/etc/cni/net.d" } }] } };
  const status = { desiredNumberScheduled: 5, numberReady, ...counts };
  return object({ kind: "DaemonSet", name, namespace, spec: { template }, status });
}

function deployment(name: string, readyReplicas: number): Manifest {
  return object({ kind: "Deployment", name, namespace: "kube-system", spec: {}, status: { readyReplicas } });
}

function examine(
  network: Partial<Network>,
  workloads: readonly Manifest[],
  ready = { status: "True" },
): Examination {
  const { castle, ...healthy } = healthyExamination();
  const { version } = castle.kubernetes;
  const status = { nodeInfo: { kubeletVersion: version }, conditions: [{ type: "Ready", ...ready }] };
  const nodes = castle.nodes.map(({ name }) => object({ kind: "Node", name, spec: {}, status }));
  const dns = object({ kind: "Service", name: "kube-dns", namespace: "kube-system", spec: { ports: [] } });
  const objects = { version, objects: [...nodes, dns, ...workloads], unread: new Map() };
  return {
    ...healthy,
    castle: { ...castle, network: { ...castle.network, ...network } },
    objects,
    cluster: clusterState(objects),
  };
}

const [coredns, operator] = [deployment("coredns", 1), deployment("cilium-operator", 1)];

test.each<[string, Partial<Network>, Manifest[], string[]]>([
  ["Cilium", CILIUM, [agent("cilium", 5), operator, coredns], []],
  [
    "Cilium without its operator",
    CILIUM,
    [agent("cilium", 5), coredns],
    ["Deployment kube-system/cilium-operator"],
  ],
  ["the user's CNI", NONE, [agent("calico-node", 5, "calico"), coredns], []],
  [
    "the user's CNI with a failed agent",
    NONE,
    [agent("cilium", 4, "net"), coredns],
    ["DaemonSet net/cilium"],
  ],
  [
    "a CNI that needs kube-proxy",
    { cni: "none" },
    [agent("calico-node", 5), coredns],
    ["DaemonSet kube-system/kube-proxy"],
  ],
  ["a cluster without CoreDNS", { ...NONE, coreDns: false }, [agent("cilium", 5)], []],
  ["a deleted CNI", NONE, [coredns], ["pod network"]],
])("the health checks assess %s", (_, network, workloads, objects) => {
  expect(judge(systemWorkloads, examine(network, workloads))).toMatchObject(
    objects.map((name) => ({ object: name })),
  );
});

test.each<[Partial<Network>, Manifest[], string, string]>([
  [NONE, [], "pod network", "no CNI is installed"],
  [CILIUM, [], "DaemonSet kube-system/cilium", "no CNI is installed"],
  [CILIUM, [agent("cilium", 0), operator], "DaemonSet kube-system/cilium", "not ready on any node"],
])("the CNI is the one cause of unready nodes and CoreDNS: %j", (network, workloads, name, words) => {
  const examination = examine(network, [...workloads, deployment("coredns", 0)], NO_CNI);
  const found = diagnose(createDoctorInput(examination.objects, examination));
  expect([...found, ...findUnexplained(judgeHealth(examination).checks, found)]).toMatchObject([
    { disease: "pod-network", object: name, message: expect.stringContaining(words) },
  ]);
});

test("a DaemonSet that still counts a deleted Node is ready", () => {
  const counts = { desiredNumberScheduled: 6, currentNumberScheduled: 6, updatedNumberScheduled: 6 };
  const stale = (name: string, numberReady: number) => agent(name, numberReady, "kube-system", counts);
  const examination = examine(CILIUM, [stale("cilium", 5), stale("speaker", 5), operator, coredns]);
  expect([systemWorkloads, allWorkloads].map((check) => judge(check, examination))).toEqual([[], []]);
  expect(judge(systemWorkloads, examine(CILIUM, [stale("cilium", 4), operator, coredns]))).toMatchObject([
    { message: expect.stringContaining("4 of 5") },
  ]);
});

test("a missing CNI is found without a spec", () => {
  const { objects, at } = examine({}, [], NO_CNI);
  expect(diagnose(createDoctorInput(objects, undefined, at))).toMatchObject([{ fix: "install a CNI" }]);
});

test("a missing CNI is listed before the platform that cannot start", () => {
  const { objects, at } = examine({}, [], NO_CNI);
  const flux = { disease: "flux", severity: "critical", object: "Flux", message: "", evidence: [] } as const;
  const found = putNetworkFirst([flux, ...diagnose(createDoctorInput(objects, undefined, at))]);
  expect(found.map(({ disease }) => disease)).toEqual(["pod-network", "flux"]);
});

test("the CNI is not blamed while no kubelet reports", () => {
  const examination = examine(CILIUM, [agent("cilium", 0)], { status: "Unknown" });
  const found = diagnose(createDoctorInput(examination.objects, examination));
  expect(found.map(({ disease }) => disease)).not.toContain("pod-network");
});
