import {
  type AddressRange,
  formatAddress,
  formatRange,
  isInRange,
  isUsable,
  parseAddress,
  parseRange,
} from "../address.ts";
import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { type Group, type Outline, outline } from "../outline.ts";
import { checkCardAddresses } from "./devices.ts";
import { OVERRIDES } from "./members.ts";

/**
 * Checks for duplicate addresses. The error is reported on whichever is easier to move, in this order: the pool, the
 * VIP, the gateway, workers, control planes.
 */
export function checkClashes(draft: Draft): void {
  const earlier: Group[] = [];
  for (const group of outline(draft).groups) {
    checkGroup(draft, group, earlier);
    if (draft.isIntact(group.placeOf(0))) earlier.push(group);
  }
  checkOne(draft, ["network", "gateway"]);
  checkOne(draft, ["network", "vip"]);
  checkPool(draft);
  checkDhcp(draft);
  checkCardAddresses(draft);
}

function checkGroup(draft: Draft, group: Group, others: readonly Group[]): void {
  const faulty = new Set<string>();
  for (const [index, address] of (group.addresses ?? []).entries()) {
    const path = group.placeOf(index);
    const name = formatPath(path);
    const earlier = group.addresses?.indexOf(address) ?? index;
    const other = others.find(({ addresses }) => addresses?.includes(address));
    if (faulty.has(name) || (earlier === index && other === undefined)) continue;
    faulty.add(name);
    const holder = findHolder({ groups: [...others, group] }, address);
    const verb = index > 0 && name === formatPath(group.placeOf(0)) ? "reaches" : "is";
    const message = `${name} ${verb} ${formatAddress(address)}${group.isNamed && !draft.has(path) ? " by default" : ""}, the address of ${holder}`;
    draft.problem(path, { message, hint: suggestFreeAddress(outline(draft)) });
  }
}

function checkOne(draft: Draft, path: Path): void {
  const castle = outline(draft);
  const isVip = path.at(-1) === "vip";
  const address = isVip ? castle.vip : castle.gateway;
  if (address === undefined) return;
  const holder = isVip && address === castle.gateway ? "the gateway" : findHolder(castle, address);
  if (holder === undefined) return;
  const message = `${formatPath(path)} is ${formatAddress(address)}, the address of ${holder}`;
  draft.problem(path, { message, hint: suggestFreeAddress(castle) });
}

function checkPool(draft: Draft): void {
  const path: Path = ["loadBalancer", "pool"];
  const castle = outline(draft);
  const { pool } = castle;
  if (pool === undefined) return;
  const text = formatRange(pool);
  if (!checkOrder(draft, path, pool, text)) return;
  const met = [
    ...(isInRange(pool, castle.gateway) ? ["the gateway"] : []),
    ...(isInRange(pool, castle.vip) ? ["the VIP"] : []),
    ...(draft.texts(["network", "dns"]) ?? [])
      .filter((server) => isInRange(pool, parseAddress(server)) && parseAddress(server) !== castle.gateway)
      .map((server) => `the name server ${server}`),
    ...listNodesIn(castle.groups, pool).map(({ label }) => label),
  ];
  if (met.length === 0) return;
  const message = `loadBalancer.pool is ${text}, which includes the address of ${met.join(", ")}`;
  draft.problem(path, { message, hint: "choose a range that nothing else uses" });
}

/** The router may assign any address in its range, including one that the cluster uses. */
function checkDhcp(draft: Draft): void {
  const path: Path = ["network", "dhcp"];
  const text = draft.text(path);
  const range = parseRange(text);
  if (range === undefined || !checkOrder(draft, path, range, text)) return;
  const { vip, pool, groups } = outline(draft);
  const met = [
    ...(isInRange(range, vip) ? ["the VIP"] : []),
    ...listNodesIn(groups, range)
      .filter(({ name }) => !draft.has([...OVERRIDES, name, "mac"]))
      .map(({ label }) => label),
    ...(pool !== undefined && pool.first <= range.last && range.first <= pool.last
      ? ["loadBalancer.pool"]
      : []),
  ];
  if (met.length === 0) return;
  const message = `network.dhcp is ${text}, which the router may assign to other devices, but it includes ${met.join(", ")}`;
  draft.problem(path, {
    message,
    hint: "shrink the range in the router and here, or move these addresses out of it; for a node with a reservation, set its mac in nodes.overrides",
  });
}

/** @returns false if the range is reversed */
function checkOrder(draft: Draft, path: Path, { first, last }: AddressRange, text?: string): boolean {
  if (first <= last) return true;
  const hint = `did you mean ${formatRange({ first: last, last: first })}?`;
  draft.problem(path, { message: `${formatPath(path)} is ${text}, which ends before it begins`, hint });
  return false;
}

function listNodesIn(groups: readonly Group[], range: AddressRange) {
  return groups.flatMap((group) =>
    (group.addresses ?? []).flatMap((address, index) =>
      isInRange(range, address) ? { name: group.names?.[index] ?? "", label: nodeLabel(group, index) } : [],
    ),
  );
}

function findHolder(castle: Pick<Outline, "groups">, address: number): string | undefined {
  const group = castle.groups.find(({ addresses }) => addresses?.includes(address));
  return group?.addresses && nodeLabel(group, group.addresses.indexOf(address));
}

function nodeLabel(group: Group, index: number): string {
  if (group.isNamed) return `node ${index + 1} of pool ${group.name}`;
  return `${group.role === "controlplane" ? "control plane" : "worker"} ${index + 1}`;
}

/** The next address of the network above everything that is known to be taken. */
function suggestFreeAddress({ cidr, gateway, vip, pool, groups }: Outline): string | undefined {
  if (cidr === undefined) return undefined;
  const nodes = groups.flatMap(({ addresses = [] }) => addresses);
  const isTaken = (address: number) =>
    address === gateway || address === vip || nodes.includes(address) || isInRange(pool, address);
  for (let address = Math.max(cidr.base + 1, ...nodes); isUsable(cidr, address); address++) {
    if (!isTaken(address)) return `this cluster uses no addresses from ${formatAddress(address)} onward`;
  }
  return undefined;
}
