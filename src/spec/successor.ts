import { isUsable, parseAddress, parseCidr } from "./address.ts";
import type { Adoption, Castle, CastleNode, MachinePatch, UserPatch } from "./castle.ts";
import { getAt, getList, nestAt, omitAt, setAt } from "./config-tree.ts";
import { isForeignArg } from "./kernel-args.ts";
import { known } from "./known.ts";
import {
  dropPrefix,
  hasAddress,
  INTERFACES,
  isDefaultRoute,
  listLinkAddresses,
  listLinks,
  mapContent,
  mapLinks,
  replaceWords,
} from "./patch-links.ts";
import { listUserPatches } from "./patch-translation.ts";

/** In a selector: the address of a physical machine's card, which castle learns when it installs Talos. */
export const UNKNOWN_MAC = "00:00:00:00:00:00";

export type AdoptedNode = CastleNode & { readonly adopted: Adoption };

/** The node on a machine that castle creates in place of the adopted one. */
export function toSuccessor(castle: Castle, node: CastleNode): CastleNode {
  const { adopted, metal } = node;
  if (adopted === undefined || adopted.isSuccessor || metal !== undefined) return node;
  return fitNetwork(castle, { ...node, adopted: { ...adopted, isSuccessor: true } });
}

/** Changes the inherited links only where they disagree with the addresses in castle.yaml. */
export function fitNetwork(castle: Castle, node: AdoptedNode): AdoptedNode {
  return [dropForeignArgs, moveAddress, addCards, stateAddress, moveVip].reduce(
    (next, step) => step(castle, next),
    node,
  );
}

function isInNetwork({ network }: Castle, address: unknown): boolean {
  return isUsable(known(parseCidr(network.cidr)), parseAddress(dropPrefix(String(address))) ?? 0);
}

export function statesAddress(castle: Castle, node: CastleNode, address = node.address): boolean {
  return listLinks(listUserPatches(castle, node)).some((link) => hasAddress(link, address));
}

/** The link or DHCPv4Config that gives the node its address. Undefined: the platform or the default DHCP client does. */
function findUplink(castle: Castle, node: AdoptedNode): MachinePatch | undefined {
  const { adopted, address, mac } = node;
  const { patches, link: name } = adopted;
  const vlan = /\.(\d+)$/.exec(name ?? "")?.[1];
  const links = [...listLinks(patches), ...listDocuments(patches, "DHCPv4Config")].filter(
    (link) => "bond" in link || !isOfOtherCard(node, link),
  );
  const canBe = (link: MachinePatch) => mayBeUplink(node, link);
  const leased = links.filter(runsDhcp);
  const signs: readonly ((link: MachinePatch) => boolean)[] = [
    (link) => hasAddress(link, address),
    (link) => name !== undefined && (link["interface"] ?? link["name"]) === name,
    (link) => String(link["vlanId"]) === vlan,
    (link) => listLinkAddresses(link).some((one) => isInNetwork(castle, one) && !one.endsWith("/32")),
    (link) => isInNetwork(castle, getAt(link, "vip.ip")),
    (link) => canBe(link) && getList(link, "routes").some(isDefaultRoute),
    (link) => runsDhcp(link) && (canBe(link) || (leased.length === 1 && needsLease(node))),
    (link) => getAt(link, "deviceSelector.hardwareAddr") === mac.toLowerCase(),
  ];
  return signs.flatMap((isSign) => links.filter(isSign))[0];
}

export function runsDhcp(link: MachinePatch): boolean {
  return link["dhcp"] === true || link["kind"] === "DHCPv4Config";
}

/** For an entry without `link`: the node has one card and no cloud-init, so its only lease is its address. */
export function needsLease({ adopted, nics }: CastleNode): boolean {
  return adopted?.platform === "metal" && adopted.link === undefined && nics.length === 0;
}

function findAlias({ adopted }: AdoptedNode, link: MachinePatch): MachinePatch | undefined {
  return listDocuments(adopted.patches, "LinkAliasConfig").find(
    ({ name }) => String(name).replace("%d", "0") === link["name"],
  );
}

function isOfOtherCard(node: AdoptedNode, link: MachinePatch): boolean {
  const text = JSON.stringify([link, findAlias(node, link)]).toUpperCase();
  return node.nics.some(({ mac, address = "" }) => text.includes(mac) || hasAddress(link, address));
}

/** For a link that does not have the name in the node's entry. */
function mayBeUplink(node: AdoptedNode, link: MachinePatch): boolean {
  const label = link["interface"] ?? link["name"];
  if ("vlanId" in link || "vlanID" in link) return false;
  if (typeof label !== "string" || findAlias(node, link) !== undefined) return true;
  const isFirstCard =
    /^(eth0|ens18|enp[06]s18)$/.test(label) || label === `enx${node.mac.replaceAll(":", "").toLowerCase()}`;
  return isFirstCard || (node.adopted.link === undefined && /^(bond|br)\w*$/.test(label));
}

function dropForeignArgs(_castle: Castle, node: AdoptedNode): AdoptedNode {
  const path = "machine.install.extraKernelArgs";
  const drop = (content: MachinePatch) => {
    const kept = getList(content, path).filter((argument) => !isForeignArg(String(argument), node));
    return kept.length === getList(content, path).length ? content : setAt(content, path, kept);
  };
  return mapPatches(node, (patch) => mapContent(patch, drop));
}

function listDocuments(patches: readonly UserPatch[], kind: string): readonly MachinePatch[] {
  return patches.flatMap(({ content }) => ("kind" in content && content["kind"] === kind ? [content] : []));
}

/** After `castle shift`, the patches still have the address of the adopted machine. */
function moveAddress(castle: Castle, node: AdoptedNode): AdoptedNode {
  const link = findUplink(castle, node) ?? {};
  const old = listLinkAddresses(link).find((address) => address.includes("."));
  const route = getList(link, "routes").find(isDefaultRoute);
  // Without a default route, it is an additional address.
  if (old === undefined || route === undefined || node.adopted.dhcp || statesAddress(castle, node))
    return node;
  const { prefix, gateway } = castle.network;
  const words = new Map([
    [old, `${node.address}/${prefix}`],
    [dropPrefix(old), node.address],
  ]);
  if (!isInNetwork(castle, old)) words.set(String(getAt(route, "gateway")), gateway);
  return replaceInPatches(node, words);
}

function replaceInPatches(node: AdoptedNode, words: ReadonlyMap<string, string>): AdoptedNode {
  const replace = (patch: UserPatch) => mapContent(patch, (content) => replaceWords(content, words));
  return { ...mapPatches(node, replace), patches: node.patches.map(replace) };
}

/** A new machine starts with a static address, which turns off the default DHCP client. */
function stateAddress(castle: Castle, node: AdoptedNode): AdoptedNode {
  const { dhcp, patches } = node.adopted;
  if (dhcp === undefined || statesAddress(castle, node)) return node;
  const { prefix, gateway } = castle.network;
  const address = `${node.address}/${prefix}`;
  const link = findUplink(castle, node);
  const hasRoute = getList(link, "routes").some(isDefaultRoute);
  const { apiVersion, kind, name } = link ?? {};
  if (kind === undefined) {
    const routes = [...getList(link, "routes"), ...(hasRoute ? [] : [{ network: "0.0.0.0/0", gateway }])];
    const addresses = [address, ...getList(link, "addresses")];
    return extendLink(node, link, dhcp ? { dhcp } : { dhcp, addresses, routes });
  }
  if (dhcp) return append(node, { apiVersion, kind: "DHCPv4Config", name });
  const others = patches.filter((patch) => listDocuments([patch], "DHCPv4Config")[0]?.["name"] !== name);
  return append(withPatches(node, others), {
    apiVersion,
    kind: listLinks(patches).find((one) => one["name"] === name)?.["kind"] ?? "LinkConfig",
    name,
    addresses: [{ address }],
    ...(!hasRoute && { routes: [{ gateway }] }),
  });
}

/** A control plane has `network.vip`, and a worker has no VIP. */
function moveVip(castle: Castle, node: AdoptedNode): AdoptedNode {
  const { vip } = castle.network;
  if (node.role === "worker") {
    const others = node.adopted.patches.filter(({ content }) => getAt(content, "kind") !== "Layer2VIPConfig");
    return mapPatches(withPatches(node, others), (patch) => mapLinks(patch, (link) => omitAt(link, "vip")));
  }
  const patches = listUserPatches(castle, node);
  const stated = [
    ...listLinks(patches).map((link) => getAt(link, "vip.ip")),
    ...listDocuments(patches, "Layer2VIPConfig").map(({ name }) => name),
  ].filter((address) => typeof address === "string");
  if (vip === undefined || stated.includes(vip)) return node;
  const old = stated.find((address) => isInNetwork(castle, address));
  if (old !== undefined) return replaceInPatches(node, new Map([[old, vip]]));
  const link = findUplink(castle, node);
  if (link?.["kind"] === undefined) return extendLink(node, link, { vip: { ip: vip } });
  return append(node, { apiVersion: "v1alpha1", kind: "Layer2VIPConfig", name: vip, link: link["name"] });
}

/** The addresses in `nics` that the old machine had from cloud-init or from the default DHCP client. */
function addCards(castle: Castle, node: AdoptedNode): AdoptedNode {
  const patches = listUserPatches(castle, node);
  const statesDhcp = [...listLinks(patches), ...listDocuments(patches, "DHCPv4Config")].some(runsDhcp);
  const cards = node.nics.flatMap(({ mac, address, dhcp }): MachinePatch[] => {
    if (address === undefined) return dhcp && !statesDhcp ? [{ ...selectCard(mac), dhcp }] : [];
    const isStated = dropPrefix(address) === node.address || statesAddress(castle, node, address);
    return isStated ? [] : [{ ...selectCard(mac), addresses: [address] }];
  });
  return cards.length === 0 ? node : append(node, nestAt(INTERFACES, cards));
}

function extendLink(node: AdoptedNode, link: MachinePatch | undefined, fields: MachinePatch): AdoptedNode {
  const { link: name, patches } = node.adopted;
  // A VLAN or bond has the MAC address of its card, so a selector would match both.
  const isShared =
    name !== undefined && (/\.\d+$|^bond\d/.test(name) || listDocuments(patches, "VLANConfig").length > 0);
  const card = isShared ? { interface: name } : selectCard(node.mac);
  if (link === undefined) return append(node, nestAt(INTERFACES, [{ ...card, ...fields }]));
  const extend = (one: MachinePatch) => (one === link ? { ...one, ...fields } : one);
  return mapPatches(node, (patch) => mapLinks(patch, extend));
}

function selectCard(mac: string): MachinePatch {
  return { deviceSelector: { hardwareAddr: mac.toLowerCase() || UNKNOWN_MAC } };
}

function append(node: AdoptedNode, content: MachinePatch): AdoptedNode {
  return withPatches(node, [
    ...node.adopted.patches,
    { content, origin: { path: ["adopted", "nodes", node.name] } },
  ]);
}

function mapPatches(node: AdoptedNode, change: (patch: UserPatch) => UserPatch): AdoptedNode {
  return withPatches(node, node.adopted.patches.map(change));
}

function withPatches(node: AdoptedNode, patches: readonly UserPatch[]): AdoptedNode {
  return { ...node, adopted: { ...node.adopted, patches } };
}
