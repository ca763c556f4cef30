import { formatAddress, isUsable, parseAddress, parseRange } from "../address.ts";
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
    const hint = suggestFreeAddress(outline(draft));
    draft.problem(path, { message, ...(hint !== undefined && { hint }) });
  }
}

function checkOne(draft: Draft, path: Path): void {
  const castle = outline(draft);
  const isVip = path.at(-1) === "vip";
  const address = isVip ? castle.vip : castle.gateway;
  if (address === undefined) return;
  const holder = isVip && address === castle.gateway ? "the gateway" : findHolder(castle, address);
  if (holder === undefined) return;
  const hint = suggestFreeAddress(castle);
  const message = `${formatPath(path)} is ${formatAddress(address)}, the address of ${holder}`;
  draft.problem(path, { message, ...(hint !== undefined && { hint }) });
}

function checkPool(draft: Draft): void {
  const path: Path = ["loadBalancer", "pool"];
  const castle = outline(draft);
  const { pool } = castle;
  if (pool === undefined) return;
  const text = `${formatAddress(pool.first)}-${formatAddress(pool.last)}`;
  if (pool.first > pool.last) {
    const hint = `did you mean ${formatAddress(pool.last)}-${formatAddress(pool.first)}?`;
    draft.problem(path, { message: `loadBalancer.pool is ${text}, which ends before it begins`, hint });
    return;
  }
  const isInside = (address: number | undefined) =>
    address !== undefined && address >= pool.first && address <= pool.last;
  const met = [
    ...(isInside(castle.gateway) ? ["the gateway"] : []),
    ...(isInside(castle.vip) ? ["the VIP"] : []),
    ...(draft.texts(["network", "dns"]) ?? []).flatMap((text) =>
      isInside(parseAddress(text)) && parseAddress(text) !== castle.gateway
        ? [`the name server ${text}`]
        : [],
    ),
    ...castle.groups.flatMap((group) =>
      (group.addresses ?? []).flatMap((address, index) =>
        isInside(address) ? [nodeLabel(group, index)] : [],
      ),
    ),
  ];
  if (met.length === 0) return;
  const message = `loadBalancer.pool is ${text}, which includes the address of ${met.join(", ")}`;
  draft.problem(path, { message, hint: "choose a range that nothing else uses" });
}

/** The router may assign any address in its range, including one that the cluster uses. */
function checkDhcp(draft: Draft): void {
  const path: Path = ["network", "dhcp"];
  const text = draft.text(path);
  const range = text === undefined ? undefined : parseRange(text);
  if (range === undefined) return;
  if (range.first > range.last) {
    const hint = `did you mean ${formatAddress(range.last)}-${formatAddress(range.first)}?`;
    draft.problem(path, { message: `network.dhcp is ${text}, which ends before it begins`, hint });
    return;
  }
  const { vip, pool, groups } = outline(draft);
  const isInside = (address: number | undefined) =>
    address !== undefined && address >= range.first && address <= range.last;
  const met = [
    ...(isInside(vip) ? ["the VIP"] : []),
    ...groups.flatMap((group) =>
      (group.addresses ?? []).flatMap((address, index) =>
        isInside(address) && !draft.has([...OVERRIDES, group.names?.[index] ?? "", "mac"])
          ? [nodeLabel(group, index)]
          : [],
      ),
    ),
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
    address === gateway ||
    address === vip ||
    nodes.includes(address) ||
    (pool !== undefined && address >= pool.first && address <= pool.last);
  for (let address = Math.max(cidr.base + 1, ...nodes); isUsable(cidr, address); address++) {
    if (!isTaken(address)) return `this cluster uses no addresses from ${formatAddress(address)} onward`;
  }
  return undefined;
}
