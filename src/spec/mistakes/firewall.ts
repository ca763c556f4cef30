import { isIP } from "node:net";
import type { CastleNode, MachinePatch } from "../castle.ts";
import { getAt, getList } from "../config-tree.ts";
import { controlPlanes } from "../control-planes.ts";
import { containsAddress } from "../patched-subnets.ts";
import { findCilium } from "./cilium.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listDocuments } from "./node-config.ts";
import { subnetsOverlap } from "./subnets.ts";

const APID_PORT = 50000;

interface Port {
  readonly protocol: "tcp" | "udp";
  readonly port: number;
}

interface Service extends Port {
  readonly title: string;
  readonly clients: readonly CastleNode[];
}

/**
 * With `ingress: block`, a packet needs one rule that allows it. Otherwise each rule for its port drops it, unless that
 * rule allows it.
 */
export function checkFirewall(subject: Subject): readonly Mistake[] {
  const { castle, node, config } = subject;
  const blocks = listDocuments(config, "NetworkDefaultActionConfig").some(({ ingress }) =>
    /^block$/i.test(String(ingress)),
  );
  const rules = listDocuments(config, "NetworkRuleConfig");
  if (!blocks && rules.length === 0) return [];
  const isOpen = (port: Port, allows: (source: unknown) => boolean) => {
    const verdicts = rules
      .filter((rule) => selectsPort(rule, port))
      .map((rule) => getList(rule, "ingress").some(allows));
    return blocks ? verdicts.some(Boolean) : verdicts.every(Boolean);
  };
  const { cidr } = castle.network;
  const words = blocks ? ["NetworkDefaultActionConfig", "ingress"] : ["NetworkRuleConfig", "ports"];
  const apid = { protocol: "tcp", port: APID_PORT } as const;
  const found: Mistake[] = [];
  if (!isOpen(apid, (source) => reachesFrom(source, cidr))) {
    // castle may run in another network, but it connects to the nodes' IPv4 addresses.
    const isCertain = !isOpen(
      apid,
      (source) => isIP(String(getAt(source, "subnet")).replace(/\/.*/, "")) === 4,
    );
    found.push({
      id: "firewall-blocks-talos",
      message: `the firewall closes the Talos API (TCP ${APID_PORT}) to ${isCertain ? "everyone, so castle cannot manage the node" : `${cidr}, so castle must run in a network that the rules allow`}`,
      hint: `allow TCP ${APID_PORT}-50001 in a NetworkRuleConfig, from ${cidr} and from where castle runs`,
      isCertain,
      words,
    });
  }
  const closed = listServices(subject).filter((service) =>
    service.clients.some(
      (client) => client !== node && !isOpen(service, (source) => reachesFrom(source, client.address)),
    ),
  );
  if (closed.length > 0) {
    const names = closed.map(({ title, protocol, port }) => `${title} (${protocol.toUpperCase()} ${port})`);
    found.push({
      id: "firewall-blocks-nodes",
      message: `the firewall keeps other nodes from reaching ${names.join(", ")}`,
      hint: `allow these ports from ${cidr} in a NetworkRuleConfig`,
      words,
    });
  }
  return found;
}

function selectsPort(rule: MachinePatch, { protocol, port }: Port): boolean {
  return (
    String(getAt(rule, "portSelector.protocol")).toLowerCase() === protocol &&
    getList(rule, "portSelector.ports").some((range) => {
      const [first = 0, last = first] = String(range).split("-").map(Number);
      return first <= port && port <= last;
    })
  );
}

/** Whether an entry of `ingress` allows some address of this subnet. */
function reachesFrom(source: unknown, subnet: string): boolean {
  const except = String(getAt(source, "except"));
  return (
    subnetsOverlap(String(getAt(source, "subnet")), subnet) &&
    !(containsAddress(except, subnet) && readPrefix(except) <= readPrefix(subnet))
  );
}

/** What other nodes call on this one. */
function listServices(subject: Subject): readonly Service[] {
  const { castle, node, config } = subject;
  // The firewall trusts what arrives through KubeSpan.
  const spans = [
    getAt(config.v1alpha1, "machine.network.kubespan"),
    ...listDocuments(config, "KubeSpanConfig"),
  ];
  if (spans.some((span) => getAt(span, "enabled") === true)) return [];
  const { nodes } = castle;
  const planes = controlPlanes(castle);
  const workers = nodes.filter(({ role }) => role === "worker");
  const ofPlane = [
    { title: "trustd", port: 50001, clients: workers },
    { title: "the Kubernetes API", port: 6443, clients: nodes },
    { title: "etcd", port: 2379, clients: planes },
    { title: "etcd", port: 2380, clients: planes },
  ];
  const services: Service[] = (node.role === "controlplane" ? ofPlane : []).map((one) => ({
    ...one,
    protocol: "tcp",
  }));
  // These can run on another card.
  if (node.nics.length > 0 || node.adopted !== undefined) return services;
  const port = findTunnelPort(subject);
  return [
    ...services,
    { title: "the kubelet", protocol: "tcp", port: 10250, clients: planes },
    ...(port === undefined
      ? []
      : [{ title: "the pod network", protocol: "udp", port, clients: nodes } as const]),
  ];
}

function findTunnelPort({ castle }: Subject): number | undefined {
  const cilium = findCilium(castle);
  if (cilium !== undefined) {
    const usual = cilium.read("tunnel-protocol") === "geneve" ? 6081 : 8472;
    const isEncrypted = getAt(cilium.values, "encryption.enabled") === true;
    return cilium.read("routing-mode") === "tunnel" && !isEncrypted
      ? Number(cilium.read("tunnel-port")) || usual
      : undefined;
  }
  const hasOwnBackend = [castle.talos, ...controlPlanes(castle)]
    .flatMap(({ patches }) => patches)
    .some(({ content }) => (getAt(content, "backendType") ?? getAt(content, "backendPort")) !== undefined);
  return castle.network.cni === "flannel" && !hasOwnBackend ? 4789 : undefined;
}

function readPrefix(subnet: string): number {
  return Number(subnet.split("/")[1] ?? 32);
}
