import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, isDeletion, isMapping, nestAt } from "../../spec/config-tree.ts";
import { hasAddress } from "../../spec/patch-links.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import { needsLease } from "../../spec/successor.ts";
import { sha256 } from "../../support/sha256.ts";

/** The key of the META partition from which the metal platform reads its network. */
export const META_NETWORK_KEY = 0x0a;

const DEFAULT_METRIC = 1024;
/** The PCI slot of net0 on Proxmox. */
const FIRST_SLOT = 18;
const KINDS: Readonly<Record<string, Link["kind"]>> = {
  LinkConfig: "card",
  BondConfig: "bond",
  BridgeConfig: "bridge",
  VLANConfig: "vlan",
};

/** A link as one patch describes it. */
interface Link {
  /** Undefined: a selector picks it. */
  readonly name: string | undefined;
  readonly kind: "card" | "bond" | "bridge" | "vlan";
  /** Its members or its parent, as far as they have names. */
  readonly lower: readonly string[];
  readonly settings?: unknown;
}

/** The link with the node's address. Its name is empty or incomplete if only a selector identifies the card. */
export function describeAddressLink(castle: Castle, node: CastleNode): Pick<Link, "name" | "kind"> {
  const links = listLinks(castle, node, "");
  return findLink(links, findAddressLink(links, node) ?? "");
}

/**
 * The node's address, gateway, and name servers for the time in which it has no configuration. Links have the same names
 * as in the configuration, so Talos merges the two. The text has no spaces, at which a YAML library could fold it.
 * @param card the name of the first card, for patches that select it; Talos gives every card the default as an altname
 */
export function buildMetaNetwork(castle: Castle, node: CastleNode, card = nameByMac(node)): string {
  const { gateway } = castle.network;
  const links = listLinks(castle, node, card);
  const name = findAddressLink(links, node) ?? card;
  const ownRoute = links
    .flatMap((link) => (link.name === name ? getList(link.settings, "routes") : []))
    .filter(
      (route) => (getAt(route, "network") ?? getAt(route, "destination") ?? "0.0.0.0/0") === "0.0.0.0/0",
    )
    .findLast((route) => getAt(route, "gateway") === gateway);
  // Talos runs DHCP by default only on a card that no layer describes.
  const keepsDhcp = node.adopted?.dhcp && !node.adopted.like && findLink(links, name).kind === "card";
  return formatMetaNetwork(castle, node.address, {
    name,
    links: keepsDhcp ? [] : describeLink(links, name, card).flatMap((one) => addMainNames(one, node, card)),
    priority: Number(getAt(ownRoute, "metric")) || DEFAULT_METRIC,
  });
}

interface Uplink {
  /** The link that gets the address. */
  readonly name: string;
  /** As Talos' LinkSpec resources have them. */
  readonly links: readonly MachinePatch[];
  /** The metric of the default route. */
  readonly priority?: number;
}

export function formatMetaNetwork(
  { network: { prefix, gateway, dns } }: Pick<Castle, "network">,
  address: string,
  { name, links, priority = DEFAULT_METRIC }: Uplink,
): string {
  const common = { family: "inet4", scope: "global", layer: "platform" };
  return JSON.stringify({
    addresses: [{ address: `${address}/${prefix}`, linkName: name, flags: "permanent", ...common }],
    links,
    routes: [
      { gateway, outLinkName: name, table: "main", priority, type: "unicast", protocol: "static", ...common },
    ],
    resolvers: [{ dnsServers: dns, layer: "platform" }],
  });
}

/**
 * Talos keeps releasing a member of a bond or bridge that is described only by an altname, because its default for the
 * main name has no master. That name depends on the VM's chipset, and Talos skips a name that no card has.
 */
function addMainNames(link: MachinePatch, node: CastleNode, card: string): readonly MachinePatch[] {
  const index = [node, ...node.nics].findIndex((nic, at) =>
    [nameByMac(nic), `enp0s${FIRST_SLOT + at}`, `enp6s${FIRST_SLOT + at}`].includes(String(link["name"])),
  );
  if (index === -1 || !("masterName" in link || "bridgeSlave" in link)) return [link];
  const slot = FIRST_SLOT + index;
  const names = card === "eth0" ? [`eth${index}`] : [`ens${slot}`, `enp6s${slot}`];
  return [...new Set([link["name"], ...names])].map((name) => ({ ...link, name }));
}

function nameByMac({ mac }: Pick<CastleNode, "mac">): string {
  return `enx${mac.replaceAll(":", "").toLowerCase()}`;
}

function findAddressLink(links: readonly Link[], node: CastleNode): string | undefined {
  const { link, like } = node.adopted ?? {};
  const holder = links.findLast(({ settings }) => isMapping(settings) && hasAddress(settings, node.address));
  // Such a name has the MAC of the other node.
  if (like !== undefined && link?.startsWith("enx")) return holder?.name;
  if (link !== undefined || holder !== undefined) return link ?? holder?.name;
  const leased = links.filter(({ settings }) => getAt(settings, "dhcp") === true);
  const isMaster = ({ name = "" }: Link) => /bond|bridge/.test(findLink(links, name).kind);
  const isOnlyVlan = ({ name = "" }: Link) =>
    leased.length === 1 && needsLease(node) && findLink(links, name).kind === "vlan";
  return (leased.find(isMaster) ?? leased.find(isOnlyVlan))?.name;
}

/** Kernel arguments and cloud-init define links too, which only their names reveal. */
function findLink(links: readonly Link[], name: string): Link {
  const defined = links.findLast((link) => link.name === name && link.kind !== "card");
  const [, parent, id] = /^(.+)\.(\d+)$/.exec(name) ?? [];
  if (defined !== undefined) return defined;
  if (parent === undefined) return { name, kind: /^bond\d+$/.test(name) ? "bond" : "card", lower: [] };
  return { name, kind: "vlan", lower: isShortened(name) ? [] : [parent], settings: { vlanId: Number(id) } };
}

/** The link, followed by those below it. */
function describeLink(links: readonly Link[], name: string, card: string): readonly MachinePatch[] {
  const { kind, lower, settings } = findLink(links, name);
  const link = { name, up: true, layer: "platform" };
  if (kind === "card") return [link];
  const logical = { ...link, logical: true, kind, type: "ether" };
  const names = lower.length === 0 ? [card] : [...new Set(lower)];
  const others = links.filter((other) => other.name !== name);
  const describeLower = (attach: (index: number) => MachinePatch) =>
    names.flatMap((one, index) => {
      const [first, ...rest] = describeLink(others, one, card);
      return [{ ...first, ...attach(index) }, ...rest];
    });
  if (kind === "bridge") return [logical, ...describeLower(() => ({ bridgeSlave: { masterName: name } }))];
  if (kind === "bond") {
    const mode = getAt(settings, "bond.mode") ?? getAt(settings, "bondMode");
    const members = describeLower((slaveIndex) => ({ masterName: name, slaveIndex }));
    return [
      { ...logical, bondMaster: describeBond(typeof mode === "string" ? mode : "balance-rr") },
      ...members,
    ];
  }
  const vlan = {
    vlanID: getAt(settings, "vlanId") ?? getAt(settings, "vlanID"),
    vlanProtocol: getAt(settings, "vlanMode") ?? "802.1q",
  };
  return [{ ...logical, parentName: names[0], vlan }, ...describeLower(() => ({}))];
}

/** With the kernel's defaults: Talos fills them in only for a configuration, and resets a bond that differs. */
function describeBond(mode: string): MachinePatch {
  return {
    mode,
    miimon: 100,
    resendIgmp: 1,
    lpInterval: 1,
    packetsPerSlave: 1,
    numPeerNotif: 1,
    tlbLogicalLb: 1,
    useCarrier: true,
    ...(mode === "802.3ad" && { adActorSysPrio: 65_535 }),
    ...(!/802|lb$/.test(mode) && { missedMax: 2 }),
  };
}

function listLinks(castle: Castle, node: CastleNode, card: string): readonly Link[] {
  const documents = [
    readBondArgs(node),
    ...listUserPatches(castle, node).map(({ content }): unknown => content),
  ].filter((document) => !isDeletion(document));
  // An alias exists only once the node has its configuration.
  const aliases = new Set(
    documents.flatMap((one) => (getAt(one, "kind") === "LinkAliasConfig" ? [getAt(one, "name")] : [])),
  );
  const isName = (name: unknown): name is string =>
    typeof name === "string" && !aliases.has(name) && !aliases.has(name.replace(/\d+$/, "%d"));
  const readDevice = (settings: unknown): readonly Link[] => {
    const name = [getAt(settings, "interface")].find(isName);
    const kind = (["bond", "bridge"] as const).find((key) => getAt(settings, key) !== undefined) ?? "card";
    const vlans = getList(settings, "vlans").map(
      (vlan): Link => ({
        name: nameVlan(name ?? card, Number(getAt(vlan, "vlanId"))),
        kind: "vlan",
        lower: [name ?? card],
        settings: vlan,
      }),
    );
    return [
      { name, kind, lower: getList(settings, `${kind}.interfaces`).filter(isName), settings },
      ...vlans,
    ];
  };
  return documents.flatMap((settings): readonly Link[] => {
    const name = [getAt(settings, "name")].find(isName);
    if (getAt(settings, "kind") === "DHCPv4Config") return readDevice({ interface: name, dhcp: true });
    const kind = KINDS[String(getAt(settings, "kind"))];
    if (kind === undefined) return getList(settings, "machine.network.interfaces").flatMap(readDevice);
    const lower = [...getList(settings, "links"), getAt(settings, "parent")].filter(isName);
    return [{ name, kind, lower, settings }];
  });
}

/** Talos shortens the parent's name if it leaves no room for every VLAN ID. */
function nameVlan(parent: string, id: number): string {
  return `${parent.length <= 10 ? parent : parent.slice(0, 4) + sha256(parent).slice(0, 6)}.${id}`;
}

function isShortened(vlan: string): boolean {
  return /^en\w\w[0-9a-f]{6}\./.test(vlan);
}

/** The arguments bond=NAME:CARDS:OPTIONS, as a patch. */
function readBondArgs({ adopted }: CastleNode): MachinePatch {
  const bonds = [adopted?.kernelArgs ?? [], adopted?.extraKernelArgs ?? []].flat().flatMap((argument) => {
    const [, name, cards] = /^bond=([^:]+):([^:]+)/.exec(argument) ?? [];
    const mode = /\bmode=([^,:]+)/.exec(argument)?.[1];
    return cards === undefined ? [] : { interface: name, bond: { interfaces: cards.split(","), mode } };
  });
  return nestAt("machine.network.interfaces", bonds);
}
