import { formatAddress, parseCidr } from "../address.ts";
import type { Castle, MachinePatch } from "../castle.ts";
import { getAt, getList, getMapping } from "../config-tree.ts";
import type { Path } from "../problem.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listClusterSubnets, listUsedSubnets, subnetsOverlap } from "./subnets.ts";
import { isOlder } from "../../support/version.ts";

/** The agent's options, each with the value of the chart that sets it and its default. */
const OPTIONS = {
  "auto-direct-node-routes": ["autoDirectNodeRoutes", "false"],
  "bpf-lb-dsr-dispatch": ["loadBalancer.dsrDispatch", "opt"],
  "bpf-lb-mode": ["loadBalancer.mode", "snat"],
  "cluster-pool-ipv4-cidr": ["ipam.operator.clusterPoolIPv4PodCIDRList", "10.0.0.0/8"],
  "cluster-pool-ipv4-mask-size": ["ipam.operator.clusterPoolIPv4MaskSize", "24"],
  "cluster-pool-ipv6-cidr": ["ipam.operator.clusterPoolIPv6PodCIDRList", "fd00::/104"],
  devices: ["devices", ""],
  "direct-routing-device": ["nodePort.directRoutingDevice", ""],
  "direct-routing-skip-unreachable": ["directRoutingSkipUnreachable", "false"],
  "egress-masquerade-interfaces": ["egressMasqueradeInterfaces", ""],
  "enable-bpf-masquerade": ["bpf.masquerade", "false"],
  "enable-ip-masq-agent": ["ipMasqAgent.enabled", "false"],
  "enable-ipv4": ["ipv4.enabled", "true"],
  "enable-ipv4-masquerade": ["enableIPv4Masquerade", "true"],
  "enable-ipv6": ["ipv6.enabled", "false"],
  "enable-ipv6-masquerade": ["enableIPv6Masquerade", "true"],
  "install-no-conntrack-iptables-rules": ["installNoConntrackIptablesRules", "false"],
  ipam: ["ipam.mode", "cluster-pool"],
  "ipv4-native-routing-cidr": ["ipv4NativeRoutingCIDR", ""],
  "ipv6-native-routing-cidr": ["ipv6NativeRoutingCIDR", ""],
  "kube-proxy-replacement": ["kubeProxyReplacement", "false"],
  "routing-mode": ["routingMode", "tunnel"],
  "tunnel-port": ["tunnelPort", "0"],
  "tunnel-protocol": ["tunnelProtocol", "vxlan"],
} as const;

type Option = keyof typeof OPTIONS;

/** What `cni: cilium` sets. */
const OWN_DEFAULTS: Partial<Record<Option, string>> = {
  ipam: "kubernetes",
  "kube-proxy-replacement": "true",
};
/** Older charts have other names for some values. */
const OLDEST_CHART = "1.15.0";

interface Cilium {
  readonly values: MachinePatch;
  /** Of the values in castle.yaml. */
  readonly path: Path;
  /** False for a local or an old chart, which may have other defaults. */
  readonly hasKnownDefaults: boolean;
  /** The items of a list are separated by spaces. */
  readonly read: (option: Option) => string;
  readonly isOn: (option: Option) => boolean;
}

/** The Cilium that castle installs, by `cni: cilium` or as the chart of network.bootstrap. */
export function findCilium({ network: { cni, cilium, bootstrap } }: Castle): Cilium | undefined {
  const chart = bootstrap?.chart?.name === "cilium" ? bootstrap.chart : undefined;
  if (cni !== "cilium" && chart === undefined) return undefined;
  const values = (chart ?? cilium)?.values ?? {};
  const read = (option: Option) => {
    const [key, usual] = OPTIONS[option];
    const flag = getList(values, "extraArgs").findLast((one) => String(one).startsWith(`--${option}=`));
    const given = typeof flag === "string" ? flag.slice(option.length + 3) : undefined;
    const text = [given ?? getAt(values, `extraConfig.${option}`) ?? getAt(values, key)].flat().join(" ");
    return text || (chart === undefined && OWN_DEFAULTS[option]) || usual;
  };
  return {
    values,
    path: chart === undefined ? ["network", "cilium", "values"] : ["network", "bootstrap", "chart", "values"],
    hasKnownDefaults:
      values["upgradeCompatibility"] === undefined && !(chart && isOlder(chart.version ?? "", OLDEST_CHART)),
    read,
    isOn: (option) => /^(?:1|t|true)$/i.test(read(option)),
  };
}

export function checkCilium(subject: Subject): readonly Mistake[] {
  const cilium = findCilium(subject.castle);
  if (cilium === undefined) return [];
  const exits = listExits(cilium, subject).map(([key, reason, hint]) => ({
    id: "cilium-agent-exits",
    message: `Cilium does not start, which leaves the pods without a network: ${reason}`,
    hint,
    isCertain: cilium.hasKnownDefaults,
    paths: [[...cilium.path, ...key.split(".")]],
  }));
  return [...exits, ...checkDefaultCapabilities(cilium, subject), ...checkPools(cilium, subject)];
}

function checkDefaultCapabilities(
  { values, path, hasKnownDefaults }: Cilium,
  { castle }: Subject,
): readonly Mistake[] {
  const isSet = (key: string) => Boolean(getAt(values, `securityContext.${key}`));
  if (castle.network.cni === "cilium" || !hasKnownDefaults || isSet("privileged")) return [];
  if (isSet("capabilities.ciliumAgent") && isSet("capabilities.cleanCiliumState")) return [];
  return [
    {
      id: "cilium-agent-exits",
      message: "by default, Cilium's chart asks for SYS_MODULE, which Talos gives to no container",
      hint: "list ciliumAgent and cleanCiliumState in securityContext.capabilities without it, or use network.cni: cilium",
      paths: [path],
    },
  ];
}

type Exit = readonly [key: string, reason: string, hint: string];

/** The combinations that the agent refuses when it starts. */
function listExits(cilium: Cilium, subject: Subject): readonly Exit[] {
  const { values, read, isOn } = cilium;
  const mode = values["tunnel"] === "disabled" ? "native" : read("routing-mode");
  if (mode !== "native" && mode !== "tunnel")
    return [["routingMode", "routingMode is neither native nor tunnel", "write one of them, in lower case"]];
  const isTunnel = mode === "tunnel";
  const hasBpfMasquerade = isOn("enable-bpf-masquerade");
  const masquerades = ([4, 6] as const).some(
    (family) => isOn(`enable-ipv${family}`) && isOn(`enable-ipv${family}-masquerade`),
  );
  const hasGeneve = read("tunnel-protocol") === "geneve" && read("bpf-lb-dsr-dispatch") === "geneve";
  const native = "set routingMode: native with ipv4NativeRoutingCIDR, or remove it";
  const rules: readonly (readonly [boolean, ...Exit])[] = [
    [isTunnel && isOn("auto-direct-node-routes"), "autoDirectNodeRoutes", "needs native routing", native],
    [
      isTunnel && isOn("install-no-conntrack-iptables-rules"),
      "installNoConntrackIptablesRules",
      "needs native routing",
      native,
    ],
    [
      isTunnel &&
        isOn("kube-proxy-replacement") &&
        /^(?:dsr|hybrid)$/.test(read("bpf-lb-mode")) &&
        !hasGeneve,
      "loadBalancer.mode",
      "uses DSR, which needs native routing or Geneve",
      "set routingMode: native with ipv4NativeRoutingCIDR, or set tunnelProtocol and loadBalancer.dsrDispatch to geneve",
    ],
    [
      isOn("direct-routing-skip-unreachable") && !isOn("auto-direct-node-routes"),
      "directRoutingSkipUnreachable",
      "needs autoDirectNodeRoutes",
      "set both, or neither",
    ],
    [
      isOn("enable-ip-masq-agent") && !hasBpfMasquerade,
      "ipMasqAgent",
      "needs BPF masquerading",
      "set bpf.masquerade: true",
    ],
    [
      hasBpfMasquerade && !masquerades,
      "bpf.masquerade",
      "needs masquerading, which is off",
      "remove it, or set enableIPv4Masquerade: true",
    ],
    [
      getAt(values, "securityContext.privileged") !== true &&
        ["ciliumAgent", "cleanCiliumState"].some((container) =>
          getList(values, `securityContext.capabilities.${container}`).includes("SYS_MODULE"),
        ),
      "securityContext.capabilities",
      "has SYS_MODULE, which Talos gives to no container",
      "remove it from the lists",
    ],
    [
      hasBpfMasquerade && masquerades && read("egress-masquerade-interfaces") !== "",
      "egressMasqueradeInterfaces",
      "cannot be combined with bpf.masquerade",
      "select the interfaces with devices",
    ],
  ];
  return [
    ...(isTunnel ? [] : [...checkNativeCidr(cilium, subject, 4), ...checkNativeCidr(cilium, subject, 6)]),
    ...rules.filter(([isMet]) => isMet).map(([, key, text, hint]): Exit => [key, `${key} ${text}`, hint]),
  ];
}

function checkNativeCidr({ values, read, isOn }: Cilium, subject: Subject, family: 4 | 6): readonly Exit[] {
  const key = `ipv${family}NativeRoutingCIDR`;
  const cidr = read(`ipv${family}-native-routing-cidr`);
  const hasPool = read("ipam") === "cluster-pool";
  const pods = hasPool
    ? read(`cluster-pool-ipv${family}-cidr`).split(" ")
    : listClusterSubnets(subject, "podSubnets");
  const example = pods.find((subnet) => subnet.includes(":") === (family === 6));
  const hint = `set ${key} to the pods' network${example === undefined ? "" : `, ${subject.quote(example)}`}`;
  if (cidr !== "")
    return /^[^\s,]+\/\d+$/.test(cidr) && subnetsOverlap(cidr, cidr)
      ? []
      : [[key, `${key} is not one network`, hint]];
  const isNeeded =
    isOn(`enable-ipv${family}`) &&
    isOn(`enable-ipv${family}-masquerade`) &&
    !isOn("enable-ip-masq-agent") &&
    !(hasPool && values["nativeRoutingCIDRFromClusterPool"] === true);
  return isNeeded ? [["routingMode", `routingMode: native with masquerading needs ${key}`, hint]] : [];
}

/** In these modes, Cilium ignores the pod network of Talos. */
function listPools({ values, read, isOn }: Cilium): readonly (readonly [key: string, subnet: string])[] {
  const families = ([4, 6] as const).filter((family) => isOn(`enable-ipv${family}`));
  if (read("ipam") === "cluster-pool")
    return families.flatMap((family) => {
      const option = `cluster-pool-ipv${family}-cidr` as const;
      return read(option)
        .split(/[\s,]+/)
        .map((subnet) => [OPTIONS[option][0], subnet] as const);
    });
  const key = "ipam.operator.autoCreateCiliumPodIPPools";
  return Object.values(read("ipam") === "multi-pool" ? getMapping(values, key) : {})
    .flatMap((pool) => families.flatMap((family) => getList(pool, `ipv${family}.cidrs`)))
    .map((subnet) => [key, String(subnet)]);
}

function checkPools(cilium: Cilium, subject: Subject): readonly Mistake[] {
  const { castle, quote } = subject;
  const lan = { subnet: castle.network.cidr, title: "the nodes' network" };
  const services = listClusterSubnets(subject, "serviceSubnets");
  return listPools(cilium).flatMap(([key, pool], index) => {
    const blocks =
      index === 0 ? listFirstBlocks(pool, Number(cilium.read("cluster-pool-ipv4-mask-size")), castle) : [];
    const isTaken = (subnet: string) => blocks.some((block) => subnetsOverlap(block, subnet));
    const met = [
      lan,
      ...listUsedSubnets(subject),
      // The default pool contains the default network of the Services, but reaches it only with thousands of nodes.
      ...services.filter(isTaken).map((subnet) => ({ subnet, title: "the network of the Services" })),
    ].find(({ subnet }) => subnetsOverlap(pool, subnet));
    if (met === undefined) return [];
    const isCertain =
      cilium.hasKnownDefaults && cilium.read("ipam") === "cluster-pool" && met === lan && isTaken(lan.subnet);
    return {
      id: "cilium-pool-overlaps",
      message: `Cilium gives pods addresses from ${quote(pool)}, which overlaps ${met.title} ${quote(met.subnet)}${isCertain ? ": the nodes lose their network" : ""}`,
      hint: `in a new cluster, set ${key} to an unused network, or ipam.mode to kubernetes`,
      isCertain,
      paths: [[...cilium.path, "ipam"]],
    };
  });
}

/** The subnets of an IPv4 pool that the nodes get: one each, from its start. */
function listFirstBlocks(pool: string, prefix: number, { nodes }: Castle): readonly string[] {
  const cidr = parseCidr(pool);
  if (cidr === undefined) return [];
  return nodes
    .map((_, index) => cidr.base + index * 2 ** (32 - prefix))
    .filter((base) => base <= cidr.last)
    .map((base) => `${formatAddress(base)}/${prefix}`);
}
