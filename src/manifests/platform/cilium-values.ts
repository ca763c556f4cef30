import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { isUntainted } from "../../spec/workload-nodes.ts";
import type { Fields } from "./manifest.ts";
import { isMapping, mergeValues } from "../../spec/config-tree.ts";

/** The chart's capabilities without SYS_MODULE, which Talos gives to no container. */
const ADMIN = ["NET_ADMIN", "SYS_ADMIN", "SYS_RESOURCE"];
const AGENT = [
  ...ADMIN,
  "CHOWN",
  "KILL",
  "NET_RAW",
  "IPC_LOCK",
  "DAC_OVERRIDE",
  "FOWNER",
  "SETGID",
  "SETUID",
];

const TALOS = {
  ipam: { mode: "kubernetes" },
  // KubePrism, on every node.
  k8sServiceHost: "localhost",
  k8sServicePort: 7445,
  cgroup: { autoMount: { enabled: false }, hostRoot: "/sys/fs/cgroup" },
  securityContext: { capabilities: { ciliumAgent: AGENT, cleanCiliumState: ADMIN } },
};

/** Otherwise a changed value takes effect only when a pod happens to restart. */
const ROLL_OUT = { rollOutCiliumPods: true, operator: { rollOutPods: true }, envoy: { rollOutPods: true } };

/** Each announced Service renews a Lease every few seconds. */
const LOAD_BALANCER = { l2announcements: { enabled: true }, k8sClientRateLimit: { qps: 50, burst: 100 } };

/** Images that castle builds have neither Envoy nor cilium-sysctlfix. */
const LAB = {
  envoy: { enabled: false },
  l7Proxy: false,
  hubble: { enabled: false },
  sysctlfix: { enabled: false },
};

/** The values of Cilium's chart, the same for the bootstrap and for Flux. */
export function buildCiliumValues({ network, nodes, hypervisor, loadBalancer }: Castle): Fields {
  const own = network.cilium?.values ?? {};
  const { bpf } = own;
  // BPF masquerading turns BPF host routing on, which bypasses the Talos name server on the node. netkit requires it.
  const needsLegacyRouting =
    isMapping(bpf) && bpf["masquerade"] === true && (bpf["datapathMode"] ?? "veth") === "veth";
  const layers: readonly Fields[] = [
    TALOS,
    ROLL_OUT,
    { kubeProxyReplacement: true, operator: { replicas: nodes.filter(isUntainted).length > 2 ? 2 : 1 } },
    needsLegacyRouting ? { bpf: { hostLegacyRouting: true } } : {},
    loadBalancer?.provider === "cilium" ? LOAD_BALANCER : {},
    getLab({ hypervisor }) === undefined ? {} : LAB,
    own,
  ];
  return layers.reduce((base, top) => mergeValues(base, top));
}
