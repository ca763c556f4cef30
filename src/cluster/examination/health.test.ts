import { describe, expect, it, test } from "vitest";
import { AT, healthyExamination, memberId } from "../../../test/fixtures/examination/healthy.ts";
import type { ClusterExamination, Examination, NameServerAnswer, NodeState } from "./examination.ts";
import type { EtcdMember } from "../../clients/talos/etcd.ts";
import type { Finding } from "../../manifests/read/finding.ts";
import { applyHealthRules, judgeHealth } from "./health.ts";
import { findUnexplained } from "./unexplained.ts";

test("a healthy cluster passes every check", () => {
  const { healthy, checks } = judgeHealth(healthyExamination());
  expect(checks.filter(({ verdict }) => verdict !== "healthy")).toEqual([]);
  expect(healthy).toBe(true);
});

/** The fortress with one node that reports something else. */
function withNode(name: string, change: (state: NodeState) => Partial<NodeState>): Examination {
  const examination = healthyExamination();
  const nodes = examination.nodes.map((one) =>
    one.node.name === name && one.unreachable === undefined ? { ...one, ...change(one) } : one,
  );
  return { ...examination, nodes };
}

function withCluster(change: (cluster: ClusterExamination) => Partial<ClusterExamination>): Examination {
  const examination = healthyExamination();
  if (examination.cluster.unreachable !== undefined) throw new Error("a healthy cluster answers");
  return { ...examination, cluster: { ...examination.cluster, ...change(examination.cluster) } };
}

function withUnreachable(name: string): Examination {
  const examination = healthyExamination();
  const nodes = examination.nodes.map((one) =>
    one.node.name === name ? { node: one.node, unreachable: "connection refused" } : one,
  );
  return { ...examination, nodes };
}

const etcdService = (words: object) => (state: NodeState) => ({
  services: state.services.map((one) => (one.id === "etcd" ? { ...one, ...words } : one)),
});

const etcdTells = (change: object) => (state: NodeState) => ({
  etcd: state.etcd === undefined ? undefined : { ...state.etcd, ...change },
});

const MIB = 1024 ** 2;
const COREDNS = "Pod kube-system/coredns-a";

/** The cluster's name server says something else. */
function answering(words: Partial<NameServerAnswer>): Examination {
  const examination = healthyExamination();
  return { ...examination, nameServers: examination.nameServers.map((one) => ({ ...one, ...words })) };
}

test("the DNS check is unknown if the query did not reach the name server", () => {
  const { checks } = judgeHealth(answering({ addresses: [], unreached: "the kubelet opens nothing" }));
  expect(checks.find(({ id }) => id === "dns")).toMatchObject({
    verdict: "unknown",
    unknown: `${COREDNS}: the kubelet opens nothing`,
  });
});

const withCondition = (type: string) =>
  withCluster(({ nodes }) => ({
    nodes: nodes.map((node, index) =>
      index === 3 ? { ...node, badConditions: [{ type, message: "disk is full" }] } : node,
    ),
  }));

describe("each fault is reported by its own check, with its object", () => {
  it.each<[string, Examination, string, string]>([
    ["apid-ready", withUnreachable("fortress-worker-1"), "critical fortress-worker-1", "connection refused"],
    [
      "boot-finished",
      withNode("fortress-cp-2", () => ({
        state: { stage: "booting", ready: false, unmet: [{ name: "time", reason: "not synced" }] },
      })),
      "critical fortress-cp-2",
      "waiting for time (not synced)",
    ],
    ["memory", withNode("fortress-cp-1", () => ({ memory: 900 })), "warning fortress-cp-1", "900 MiB"],
    ["disk", withNode("fortress-cp-1", () => ({ disk: 3_000 })), "warning fortress-cp-1", "3000 MiB"],
    [
      "clock",
      withNode("fortress-cp-1", () => ({ clock: "not synchronized" })),
      "warning fortress-cp-1",
      "not synchronized",
    ],
    ["clock", withNode("fortress-cp-1", () => ({ skew: 60_000 })), "critical fortress-cp-1", "60 s ahead"],
    ["clock", withNode("fortress-cp-1", () => ({ skew: -60_000 })), "critical fortress-cp-1", "60 s behind"],
    [
      "diagnostics",
      withNode("fortress-cp-1", () => ({ diagnostics: [{ id: "address-overlap", message: "two" }] })),
      "warning fortress-cp-1",
      "address-overlap: two",
    ],
    [
      "etcd-healthy",
      withNode(
        "fortress-cp-3",
        etcdService({ state: "Preparing", health: "unknown", message: "etcdserver: unhealthy cluster" }),
      ),
      "critical fortress-cp-3",
      "Preparing, unknown; etcdserver: unhealthy cluster",
    ],
    [
      "etcd-healthy",
      withNode("fortress-cp-3", ({ etcd }) => ({
        etcd: etcd === undefined ? undefined : { ...etcd, status: { ...etcd.status, leader: undefined } },
      })),
      "critical fortress-cp-3",
      "has no leader",
    ],
    [
      "etcd-healthy",
      withNode("fortress-cp-3", etcdTells({ alarms: ["CORRUPT"] })),
      "critical fortress-cp-3",
      "CORRUPT",
    ],
    [
      "etcd-space",
      withNode("fortress-cp-3", etcdTells({ alarms: ["NOSPACE"] })),
      "critical fortress-cp-3",
      "NOSPACE",
    ],
    [
      "etcd-space",
      withNode("fortress-cp-3", ({ etcd }) => ({
        etcd: etcd === undefined ? undefined : { ...etcd, status: { ...etcd.status, size: 1900 * MIB } },
      })),
      "warning fortress-cp-3",
      "1900 MiB of its 2048 MiB quota",
    ],
    [
      "vip-holder",
      withNode("fortress-cp-1", () => ({ addresses: ["192.168.1.211"] })),
      "critical VIP 192.168.1.210",
      "no node holds it",
    ],
    [
      "vip-holder",
      withNode("fortress-cp-2", () => ({ addresses: ["192.168.1.212", "192.168.1.210"] })),
      "critical VIP 192.168.1.210",
      "fortress-cp-1, fortress-cp-2",
    ],
    [
      "kubelet-healthy",
      withNode("fortress-worker-2", () => ({ services: [] })),
      "critical fortress-worker-2",
      "never started",
    ],
    [
      "static-pods",
      withNode("fortress-cp-2", ({ staticPods }) => ({ staticPods: staticPods.slice(1) })),
      "critical kube-apiserver on fortress-cp-2",
      "does not exist",
    ],
    [
      "nodes-ready",
      withCluster(({ nodes }) => ({ nodes: nodes.slice(0, 4) })),
      "critical fortress-worker-2",
      "is not registered",
    ],
    [
      "nodes-ready",
      withCluster(({ nodes }) => ({
        nodes: nodes.map((node, index) => (index === 3 ? { ...node, unschedulable: true } : node)),
      })),
      "warning fortress-worker-1",
      "cordoned",
    ],
    ["nodes-ready", withCondition("DiskPressure"), "warning fortress-worker-1", "DiskPressure: disk is full"],
    ["nodes-ready", withCondition("Ready"), "critical fortress-worker-1", "NotReady: disk is full"],
    [
      "unknown-nodes",
      withCluster(({ nodes }) => ({
        nodes: [
          ...nodes,
          ...nodes.slice(0, 1).map((node) => ({ ...node, name: "old-worker", ready: false })),
        ],
      })),
      "warning old-worker",
      "NotReady",
    ],
    [
      "system-workloads",
      withCluster(({ workloads }) => ({
        workloads: workloads.map((one) => (one.name === "coredns" ? { ...one, ready: 0 } : one)),
      })),
      "critical Deployment kube-system/coredns",
      "0 of 2",
    ],
    [
      "workloads",
      withCluster(({ workloads }) => ({
        workloads: [
          ...workloads,
          { kind: "Deployment", namespace: "traefik", name: "traefik", wanted: 2, ready: 1 },
        ],
      })),
      "warning Deployment traefik/traefik",
      "1 of 2",
    ],
    ["dns", answering({ addresses: ["10.0.0.9"] }), `critical ${COREDNS}`, "resolves to 10.0.0.9"],
    ["dns", answering({ addresses: [] }), `critical ${COREDNS}`, "does not resolve"],
    ["dns", answering({ failed: "connection refused" }), `critical ${COREDNS}`, "connection refused"],
    [
      "versions",
      withNode("fortress-worker-1", () => ({ talos: "v1.10.0" })),
      "warning fortress-worker-1",
      "runs Talos v1.10.0",
    ],
    [
      "certificates",
      {
        ...healthyExamination(),
        certificates: [{ object: "talosconfig", until: new Date("2026-02-05T00:00:00Z") }],
      },
      "warning talosconfig",
      "expires in 4 days",
    ],
  ])("%s", (id, examination, object, words) => {
    const first = judgeHealth(examination).checks.find(({ verdict }) => verdict !== "healthy");
    expect(first?.id).toBe(id);
    expect(first?.findings.map((found) => `${found.severity} ${found.object}`)).toContain(object);
    expect(first?.findings.map(({ message }) => message).join("\n")).toContain(words);
  });
});

/** What the check of etcd's members finds when every member reports a list changed like this. */
function membersFound(
  change: (list: readonly EtcdMember[]) => readonly EtcdMember[],
): readonly Finding[] | undefined {
  const examination = healthyExamination();
  const nodes = examination.nodes.map((one) =>
    one.unreachable === undefined && one.etcd !== undefined
      ? { ...one, etcd: { ...one.etcd, members: change(one.etcd.members) } }
      : one,
  );
  return judgeHealth({ ...examination, nodes }).checks.find(({ id }) => id === "etcd-members")?.findings;
}

describe("etcd's members", () => {
  it("a ghost at a control plane's own address is found, although talosctl health accepts it", () => {
    const found = membersFound((list) =>
      list.map((member) => (member.id === memberId(1) ? { ...member, name: "old-cp-2" } : member)),
    );
    expect(found?.map(({ object }) => object)).toEqual(["fortress-cp-2", "old-cp-2"]);
  });

  it("a learner is reported as not voting", () => {
    const found = membersFound((list) =>
      list.map((member) => (member.id === memberId(1) ? { ...member, learner: true } : member)),
    );
    expect(found?.map(({ object, message }) => `${object}: ${message}`)).toEqual([
      "fortress-cp-2: it is not a voting etcd member",
    ]);
  });

  it("all members are reported if their member lists differ", () => {
    const examination = withNode("fortress-cp-3", ({ etcd }) => ({
      etcd: etcd === undefined ? undefined : { ...etcd, members: etcd.members.slice(0, 2) },
    }));
    const check = judgeHealth(examination).checks.find(({ id }) => id === "etcd-members");
    expect(check?.findings.map(({ object }) => object)).toEqual([
      "fortress-cp-1",
      "fortress-cp-2",
      "fortress-cp-3",
    ]);
  });
});

test("a running node that is not in the spec is reported as unknown, not as a ghost", () => {
  const checks = applyHealthRules(
    withCluster(({ nodes }) => ({
      nodes: [...nodes, ...nodes.slice(0, 1).map((node) => ({ ...node, name: "guest" }))],
    })),
  );
  const found = findUnexplained(checks, []);
  expect(found.map(({ disease, command }) => `${disease}: ${command}`)).toEqual([
    "unknown-nodes: castle kubectl -- get node guest -o wide",
  ]);
});

test("clock skew is detected from the lease if the node did not report its time", () => {
  const unreachable = withNode("fortress-cp-1", () => ({ skew: undefined }));
  const late = withCluster(({ nodes }) => ({
    nodes: nodes.map((node) => ({ ...node, renewed: new Date(AT.getTime() + 60_000) })),
  }));
  const { checks } = judgeHealth({ ...unreachable, cluster: late.cluster });
  expect(checks.find(({ id }) => id === "clock")?.findings.map(({ object }) => object)).toEqual([
    "fortress-cp-1",
  ]);
});

test("an unreachable API makes its checks unknown, and the cluster is not reported as healthy", () => {
  const { healthy, checks } = judgeHealth({ ...healthyExamination(), cluster: { unreachable: "no answer" } });
  expect(healthy).toBe(false);
  expect(checks.filter(({ verdict }) => verdict === "unknown").map(({ id }) => id)).toEqual([
    "nodes-ready",
    "unknown-nodes",
    "system-workloads",
    "workloads",
  ]);
});

test("if no node responds, the checks that need nodes are not reported as healthy", () => {
  const examination = healthyExamination();
  const nodes = examination.nodes.map(({ node }) => ({ node, unreachable: "connection refused" }));
  const down = { unreachable: "no answer" };
  const { checks } = judgeHealth({ ...examination, nodes, cluster: down, objects: down, lan: down });
  // A castle without gitops has neither Flux nor releases.
  expect(checks.filter(({ verdict }) => verdict === "healthy").map(({ id }) => id)).toEqual([
    "flux",
    "releases",
    "certificates",
    "backup-age",
  ]);
});
