import { formatAddress, parseRange } from "../spec/address.ts";
import type { Castle } from "../spec/castle.ts";

/**
 * The address of the ingress: the pool's first, asked for by name, so that DNS can answer before the Service exists
 * and a rebuilt castle is found where the old one was.
 */
export function ingressAddress({ loadBalancer }: Castle): string | undefined {
  return loadBalancer?.pool?.split("-")[0];
}

/** How many of a pool's addresses are probed: a pool is rarely longer, and probing a whole network would take long. */
export const MAX_PROBED_ADDRESSES = 40;

/** The addresses of a pool as the spec writes it, up to that many. */
export function poolAddresses(pool: string | undefined): readonly string[] {
  const range = pool === undefined ? undefined : parseRange(pool);
  if (range === undefined) return [];
  const length = Math.min(range.last - range.first + 1, MAX_PROBED_ADDRESSES);
  return Array.from({ length: Math.max(0, length) }, (_, index) => formatAddress(range.first + index));
}
