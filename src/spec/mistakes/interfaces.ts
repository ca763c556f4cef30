import { getAt, getList, getMapping } from "../config-tree.ts";
import { isContainer } from "../driver.ts";
import { findCilium } from "./cilium.ts";
import type { Mistake, Subject } from "./mistake.ts";
import { listDocuments, listInterfaces } from "./node-config.ts";

/** The names that the kernel or udev give to network cards, as opposed to links that a configuration creates. */
const CARD = /^(?:eth(?:\d|\+)|en(?:[opsxdP]|\+))/i;
const CREATED_LINKS = ["Bond", "Bridge", "DummyLink", "LinkAlias", "VLAN", "VRF", "Veth", "Wireguard"];

interface Use extends Pick<Mistake, "words" | "paths"> {
  readonly title: string;
  /** One of them has to match. A + at the end matches any rest. */
  readonly names: readonly string[];
}

/** Names from another installation often do not exist here: the nocloud image has net.ifnames=0, and the ISO does not. */
export function checkInterfaces(subject: Subject): readonly Mistake[] {
  const { node, config, quote } = subject;
  if (node.adopted !== undefined || node.metal?.overlay !== undefined) return [];
  const cards = describeCards(subject);
  const created = [
    ...listDocuments(config, ...CREATED_LINKS.map((kind) => `${kind}Config`)).map(({ name }) => name),
    ...listInterfaces(config)
      .filter((link) =>
        ["bond", "bridge", "dummy", "wireguard"].some((key) => getAt(link, key) !== undefined),
      )
      .map((link) => getAt(link, "interface")),
    // udev adds these alternative names.
    ...[node, ...node.nics].map(({ mac }) => `enx${mac.replaceAll(":", "").toLowerCase()}`),
  ].map((name) => String(name).replace(/%d.*/, ""));
  const exists = (name: string) =>
    !CARD.test(name) || cards.pattern.test(name) || created.some((link) => name.startsWith(link));
  return [...listPatchUses(subject), ...listCiliumUses(subject), ...listAnnouncements(subject)]
    .filter(({ names }) => names.length > 0 && !names.some(exists))
    .map(({ title, names, ...place }) => ({
      id: "interface-name",
      message: `${title} ${names.map(quote).join(", ")}, but ${cards.text}`,
      hint: "use the card's own name; a patch can also select it by its MAC address",
      ...place,
    }));
}

function describeCards({ castle, node }: Subject): { readonly pattern: RegExp; readonly text: string } {
  const choice = castle.talos.kernelArgs.findLast((argument) => /^-?net\.ifnames\b/.test(argument));
  const isClassic = choice === undefined ? node.metal === undefined : choice === "net.ifnames=0";
  if (!isClassic && !isContainer(castle, node))
    return {
      pattern: /^en/,
      text: "without net.ifnames=0, network cards have names such as enp1s0 or ens18",
    };
  if (node.metal !== undefined || node.pci.length + node.usb.length > 0)
    return { pattern: /^eth/, text: "with net.ifnames=0, network cards are named eth0, eth1 and so on" };
  const names = [node, ...node.nics].map((_, index) => `eth${index}`);
  return {
    pattern: new RegExp(`^(?:eth\\+|(?:${names.join("|")})(?:$|[.+]))`),
    text: `castle's machine has only ${names.join(", ")}`,
  };
}

function listPatchUses({ config }: Subject): readonly Use[] {
  const flannel = [
    getAt(config.v1alpha1, "cluster.network.cni.flannel"),
    ...listDocuments(config, "KubeFlannelCNIConfig"),
  ];
  const sysctls = [
    getMapping(config.v1alpha1, "machine.sysctls"),
    ...listDocuments(config, "SysctlConfig").map((document) => getMapping(document, "params")),
  ];
  const names = [
    ...listInterfaces(config).flatMap((link) => [
      getAt(link, "ignore") === true ? undefined : getAt(link, "interface"),
      ...getList(link, "bond.interfaces"),
      ...getList(link, "bridge.interfaces"),
    ]),
    ...listDocuments(config, "LinkConfig", "DHCPv4Config", "DHCPv6Config", "EthernetConfig").map(
      ({ name }) => name,
    ),
    ...config.documents.flatMap((document) => [
      document["link"],
      document["parent"],
      ...getList(document, "links"),
    ]),
    ...sysctls.flatMap(Object.keys).map((key) => /^net\.ipv[46]\.(?:conf|neigh)\.(\w+)/.exec(key)?.[1]),
  ].filter((name) => typeof name === "string");
  const ifaces = flannel
    .flatMap((settings) => getList(settings, "extraArgs"))
    .flatMap((flag) => /^--?iface=(.+)/.exec(String(flag))?.[1] ?? []);
  return [
    ...names.map((name) => ({ title: "the patch configures", names: [name], words: [name] })),
    { title: "flannel uses", names: ifaces, words: ["iface="] },
  ];
}

function listCiliumUses({ castle }: Subject): readonly Use[] {
  const cilium = findCilium(castle);
  if (cilium === undefined) return [];
  return (["devices", "direct-routing-device", "egress-masquerade-interfaces"] as const).map((option) => ({
    title: `Cilium's option ${option} is`,
    names: cilium
      .read(option)
      .split(/[\s,]+/)
      .filter((name) => /^[^!]/.test(name)),
    paths: [cilium.path],
  }));
}

/** MetalLB takes names, and Cilium regular expressions, of which only the literal start counts here. */
function listAnnouncements({ castle }: Subject): readonly Use[] {
  return [castle.network.bootstrap ?? [], castle.bootstrap ?? []]
    .flat()
    .flatMap(({ manifests }) => manifests)
    .filter(({ kind }) => kind === "CiliumL2AnnouncementPolicy" || kind === "L2Advertisement")
    .map((manifest) => ({
      title: `the ${manifest.kind} in bootstrap selects`,
      names: getList(manifest, "spec.interfaces").map((name) =>
        String(name).includes("|")
          ? ""
          : String(name).replace(
              /^\^?(\w*)(?:\$$|([[\\.].*))?/,
              (_, start, rest) => `${start}${rest ? "+" : ""}`,
            ),
      ),
    }));
}
