import { isIP } from "node:net";
import type { Castle } from "./castle.ts";
import { hasLabServices } from "./lab.ts";

/** Reserved names, and those that home networks commonly use although nobody can register them. */
const PRIVATE_ZONES = (
  "alt arpa corp domain example example.com example.net example.org fritz.box home homelab internal intranet " +
  "invalid lab lan local localdomain localhost localnet private test"
).split(" ");

export function isPrivateName(host: string): boolean {
  return !host.includes(".") || PRIVATE_ZONES.some((zone) => isInZone(host, zone));
}

/** Whether the sites' certificates come from an authority on the internet. A lab replaces Let's Encrypt with its own. */
export function hasPublicAuthority({ hypervisor, ingress }: Castle): boolean {
  if (ingress?.tls === undefined) return false;
  const { acme, ca } = ingress.tls;
  if (acme.startsWith("letsencrypt")) return !hasLabServices({ hypervisor });
  const host = acme.split(/[/:]+/)[1] ?? "";
  return ca === undefined && isIP(host) === 0 && !isPrivateName(host);
}

export function isProvedByDns({ ingress }: Castle, host: string): boolean {
  const dns = ingress?.tls?.dns;
  return dns !== undefined && (dns.zones?.some((zone) => isInZone(host, zone)) ?? true);
}

function isInZone(host: string, zone: string): boolean {
  return `.${host}`.endsWith(`.${zone}`);
}
