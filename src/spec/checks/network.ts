import { type Cidr, formatAddress, formatNetwork, isUsable, overlaps, parseCidr } from "../address.ts";
import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { outline } from "../outline.ts";
import { checkDuplicates } from "./duplicates.ts";
import { findPatchedSubnets } from "../patch-facts.ts";
import { resolvePatches } from "../user-patches.ts";

const CIDR: Path = ["network", "cidr"];
const MIN_PREFIX = 8;
const MAX_PREFIX = 29;

/** Ranges that cannot contain node addresses. */
const unusable: Readonly<Record<string, string>> = {
  "0.0.0.0/8": "has no hosts",
  "127.0.0.0/8": "is for loopback addresses",
  "169.254.0.0/16": "is for link-local addresses",
  "224.0.0.0/3": "is for multicast",
};

/** The default pod and service networks, unless a patch changes them. */
const inside = {
  pods: { patch: "podSubnets", usual: "10.244.0.0/16" },
  services: { patch: "serviceSubnets", usual: "10.96.0.0/12" },
} as const;

/** Checks that the network is usable and contains every configured address. */
export function checkNetwork(draft: Draft): void {
  checkCidr(draft);
  checkOutside(draft);
  checkDuplicates(draft, ["network", "dns"]);
  checkDuplicates(draft, ["network", "ntp"]);
}

function checkCidr(draft: Draft): void {
  const text = draft.text(CIDR);
  const cidr = parseCidr(text);
  if (cidr === undefined) return;
  const bad = Object.keys(unusable).find((other) => overlapsText(cidr, other));
  if (bad !== undefined) {
    const message = `network.cidr is ${text}, but ${bad} ${unusable[bad]}`;
    draft.problem(CIDR, { message, hint: "use a private network such as 192.168.1.0/24" });
  } else if (cidr.prefix < MIN_PREFIX || cidr.prefix > MAX_PREFIX) {
    const message = `network.cidr is ${text}, expected a prefix length from ${MIN_PREFIX} to ${MAX_PREFIX}`;
    draft.problem(CIDR, { message, hint: "most home networks are a /24" });
  } else if (cidr.address !== cidr.base) {
    const message = `network.cidr is ${text}, which is a host address, not a network address`;
    draft.problem(CIDR, { message, hint: `did you mean ${formatNetwork(cidr)}?` });
  } else {
    checkInside(draft, cidr);
  }
}

function checkInside(draft: Draft, cidr: Cidr): void {
  if (draft.hasLockedFiles) return;
  const patches = [["talos"], ["nodes", "controlPlanes"]].flatMap((owner) =>
    resolvePatches(draft, [...owner, "patches"]),
  );
  for (const [what, { patch, usual }] of Object.entries(inside)) {
    const other = findPatchedSubnets(patches, patch) ?? [usual];
    const met = other.find((network) => overlapsText(cidr, network));
    if (met === undefined) continue;
    const message = `network.cidr is ${draft.text(CIDR)}, which overlaps ${met}, the network of the ${what}`;
    const hint = `use another network, or move the ${what} with a patch of cluster.network.${patch}`;
    draft.problem(CIDR, { message, hint });
    return;
  }
}

function overlapsText(cidr: Cidr, text: string): boolean {
  const other = parseCidr(text);
  return other !== undefined && overlaps(cidr, other);
}

/** If most addresses are outside the network, reports one error for the network. Otherwise reports one per address. */
function checkOutside(draft: Draft): void {
  const { cidr, gateway, vip, groups, pool } = outline(draft);
  if (cidr === undefined) return;
  const network = formatNetwork(cidr);
  const hint = `usable addresses: ${formatAddress(cidr.base + 1)} to ${formatAddress(cidr.last - 1)}`;
  // An external load balancer may route its addresses.
  const ends = pool && draft.text(["loadBalancer", "provider"]) !== "external" ? [pool.first, pool.last] : [];
  const named = [
    atKey(["network", "gateway"], gateway === undefined ? [] : [gateway]),
    atKey(["network", "vip"], vip === undefined ? [] : [vip]),
    ...groups.map(({ section, addresses = [], placeOf }) => ({ section, addresses, placeOf })),
    atKey(["loadBalancer", "pool"], ends),
  ].filter(({ addresses }) => addresses.length > 0);
  const outside = named.filter(({ addresses }) => addresses.some((address) => !isUsable(cidr, address)));
  if (outside.length * 2 > named.length && outside.length > 1) {
    const names = outside.map(({ section }) => formatPath(section)).join(", ");
    const message = `network.cidr is ${network}, which does not contain ${names}`;
    draft.problem(CIDR, { message, hint });
    return;
  }
  // One error per location: each listed address, or the first out-of-range address of a count.
  for (const { addresses, placeOf } of outside) {
    const reported = new Set<string>();
    for (const [index, address] of addresses.entries()) {
      const name = formatPath(placeOf(index));
      if (isUsable(cidr, address) || reported.has(name)) continue;
      reported.add(name);
      const verb = index > 0 && name === formatPath(placeOf(0)) ? "reaches" : "is";
      const message = `${name} ${verb} ${formatAddress(address)}, expected a host address in ${network}`;
      draft.problem(placeOf(index), { message, hint });
    }
  }
}

/** Addresses that one key sets, in the form of a group of nodes. */
function atKey(section: Path, addresses: readonly number[]) {
  return { section, addresses, placeOf: (_index: number) => section };
}
