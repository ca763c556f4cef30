import { formatAddress, parseRange } from "../../spec/address.ts";
import type { Castle } from "../../spec/castle.ts";

/**
 * The ingress address, by default the first in the pool. It is requested explicitly, so that DNS works before the
 * Service exists and the address survives a rebuild.
 */
export function ingressAddress({ ingress, loadBalancer }: Castle): string | undefined {
  return ingress?.address ?? loadBalancer?.pool?.split("-")[0];
}

/** Whether the ingress depends on a load balancer that the user installs. */
export function hasExternalIngress({ ingress, loadBalancer }: Castle): boolean {
  return ingress !== undefined && loadBalancer?.provider === "external";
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
