import type { Castle } from "../../spec/castle.ts";
import { hasLabServices } from "../../spec/lab.ts";
import { type Issuer, listIssuers } from "./issuers.ts";
import { ingressAddress } from "./pool.ts";

/** Only one: cert-manager needs an answer from every server in its list. */
const PUBLIC_NAME_SERVERS = ["https://1.1.1.1/dns-query"];

/**
 * By default cert-manager asks the cluster's DNS for a zone's servers, and then those on port 53. That stalls behind a
 * router that serves the zone itself or blocks the port. The setting applies to all issuers.
 */
export function selectNameServers(castle: Castle): object {
  const withDns = listIssuers(castle, undefined).filter(({ dns }) => dns !== undefined);
  const isPublic = !hasLabServices(castle) && withDns.length > 0 && withDns.every(hasPublicZone);
  const {
    recursiveNameservers = isPublic ? PUBLIC_NAME_SERVERS : [],
    recursiveNameserversOnly = recursiveNameservers.length > 0,
  } = castle.ingress?.tls ?? {};
  return {
    ...(recursiveNameservers.length === 0 ? {} : { recursiveNameservers }),
    ...(recursiveNameserversOnly ? { recursiveNameserversOnly } : {}),
  };
}

function hasPublicZone({ dns, ca }: Issuer): boolean {
  if (dns?.provider === "cloudflare" || dns?.provider === "digitalocean") return true;
  // The other providers also serve private zones, which a private authority can read.
  return dns?.provider !== "rfc2136" && ca === undefined;
}

/**
 * The controller self-checks each challenge before an order. For the cluster's own hosts it connects directly to the
 * ingress: many routers lack hairpin NAT, which does not affect the external CA.
 */
export function checkAtIngress(castle: Castle): { readonly hostAliases?: readonly object[] } {
  const address = ingressAddress(castle);
  const hosts = [...(castle.sites ?? []).map(({ host }) => host), ...(castle.ingress?.hosts ?? [])];
  // A wildcard is not a valid alias, and is proved by DNS.
  const hostnames = [...new Set(hosts)].filter((host) => !host.startsWith("*."));
  return address === undefined || hostnames.length === 0 ? {} : { hostAliases: [{ ip: address, hostnames }] };
}
