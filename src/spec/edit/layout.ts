import {
  type Cidr,
  formatAddress,
  isInRange,
  isUsable,
  parseAddress,
  parseCidr,
  parseRange,
} from "../address.ts";
import type { Castle } from "../castle.ts";
import type { Spec } from "../schema.ts";
import { listPoolSections } from "./pool-section.ts";

/** A cluster's addresses in its network. */
export interface Layout {
  readonly vip: string | undefined;
  /** The nodes' addresses, for each pool that has any. */
  readonly nodes: ReadonlyMap<string, readonly string[]>;
  /** The load balancer's addresses: FIRST-LAST. */
  readonly pool: string | undefined;
  readonly ingress: string | undefined;
  /** Additional names for the nodes of a pool. */
  readonly names?: ReadonlyMap<string, readonly string[]> | undefined;
}

export function layoutOf({ network, nodes, loadBalancer, ingress }: Castle): Layout {
  const addresses = new Map<string, readonly string[]>();
  for (const { pool, address } of nodes) addresses.set(pool, [...(addresses.get(pool) ?? []), address]);
  return { vip: network.vip, nodes: addresses, pool: loadBalancer?.pool, ingress: ingress?.address };
}

export function listNodeAddresses({ nodes }: Layout, pool: string): readonly string[] {
  return nodes.get(pool) ?? [];
}

export function countNodes({ nodes }: Pick<Castle, "nodes">, pool: string): number {
  return nodes.filter((node) => node.pool === pool).length;
}

/** Numbers of nodes by pool. Other pools stay as they are. */
export type Counts = Readonly<Record<string, number>>;

/**
 * Resizes a layout. Existing nodes keep their addresses, the last are removed first, and new ones take the next free
 * addresses. Undefined if there are too few.
 * @param avoid addresses that are quarantined or used by other machines
 */
export function scaleLayout(
  { castle, spec }: { readonly castle: Castle; readonly spec: Spec },
  counts: Counts,
  avoid: readonly string[],
): Layout | undefined {
  const layout = layoutOf(castle);
  const taken = new Set([...listTakenAddresses(castle), ...avoid]);
  const ranges = [layout.pool, spec.network?.dhcp].flatMap((range) => parseRange(range) ?? []);
  const network = parseCidr(castle.network.cidr);
  if (network === undefined) return undefined;
  const isFree = (address: number) =>
    !taken.has(formatAddress(address)) && !ranges.some((range) => isInRange(range, address));
  const nodes = new Map(layout.nodes);
  for (const [pool, count] of Object.entries(counts)) {
    const kept = listNodeAddresses(layout, pool).slice(0, count);
    const start = listPoolSections(spec).get(pool)?.from ?? listNodeAddresses(layout, "controlPlanes").at(-1);
    while (kept.length < count) {
      const next = nextFree(network, numberOf(kept.at(-1) ?? start ?? ""), isFree);
      if (next === undefined) return undefined;
      taken.add(next);
      kept.push(next);
    }
    if (count === 0) nodes.delete(pool);
    else nodes.set(pool, kept);
  }
  return { ...layout, nodes };
}

/**
 * Shifts the VIP, the nodes, and the load balancers' range by one offset, which gives the first control plane this
 * address.
 * @param pool replaces the shifted range
 */
export function shiftLayout(castle: Castle, to: string, pool?: string): Layout {
  const layout = layoutOf(castle);
  const offset = numberOf(to) - numberOf(listNodeAddresses(layout, "controlPlanes")[0] ?? to);
  const move = (address: string) => formatAddress(numberOf(address) + offset);
  const isExternal = castle.loadBalancer?.provider === "external";
  const range =
    layout.pool && (pool ?? (isExternal ? layout.pool : layout.pool.split("-").map(move).join("-")));
  // The ingress keeps its position in the pool.
  const poolOffset = (parseRange(range)?.first ?? 0) - (parseRange(layout.pool)?.first ?? 0);
  return {
    vip: layout.vip && move(layout.vip),
    nodes: new Map([...layout.nodes].map(([name, addresses]) => [name, addresses.map(move)])),
    pool: range,
    ingress: layout.ingress && formatAddress(numberOf(layout.ingress) + poolOffset),
  };
}

export function listTakenAddresses({ network, nodes, ingress }: Castle): readonly string[] {
  return [
    network.vip,
    ingress?.address,
    network.gateway,
    ...network.dns,
    ...network.ntp,
    ...nodes.map(({ address }) => address),
    ...nodes.flatMap(({ nics }) => nics.map(({ address }) => address?.split("/")[0])),
  ].filter((address) => address !== undefined);
}

/** The first free address at or after the given one, wrapping around at the end of the network. */
export function nextFree(
  network: Cidr,
  from: number,
  isFree: (address: number) => boolean,
): string | undefined {
  for (let step = 0; step <= network.last - network.base; step++) {
    const address = network.base + ((from - network.base + step) % (network.last - network.base + 1));
    if (isUsable(network, address) && isFree(address)) return formatAddress(address);
  }
  return undefined;
}

function numberOf(address: string): number {
  return parseAddress(address) ?? 0;
}
