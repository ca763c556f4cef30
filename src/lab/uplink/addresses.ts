import { BlockList, isIP, isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";

const RESERVED = [
  "0.0.0.0/8",
  "10.0.0.0/8",
  "100.64.0.0/10",
  "127.0.0.0/8",
  // Azure's host agent.
  "168.63.129.16/32",
  "169.254.0.0/16",
  "172.16.0.0/12",
  "192.0.0.0/24",
  "192.168.0.0/16",
  "198.18.0.0/15",
  "224.0.0.0/3",
  // Teredo and 6to4 embed IPv4 addresses.
  "2001::/32",
  "2002::/16",
];
const GLOBAL_IPV6 = /^[23][\da-f]{3}:/i;
/** No dot, a domain for private use, or a number that a resolver would read as an address. */
const LOCAL_NAME = /^[^.]*$|\.(?:arpa|internal|invalid|lan|local|localdomain|localhost|svc|test|\d\w*)$/;

/** The networks that this machine is attached to. */
export function listHostNetworks(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((cards = []) => cards.flatMap(({ cidr }) => cidr ?? []));
}

export function isPublicAddress(address: string, hostNetworks: readonly string[]): boolean {
  if (isIPv6(address) && !GLOBAL_IPV6.test(address)) return false;
  const blocked = new BlockList();
  for (const network of [...RESERVED, ...hostNetworks]) {
    const [first = "", prefix] = network.split("/");
    blocked.addSubnet(first, Number(prefix), familyOf(first));
  }
  return !blocked.check(address, familyOf(address));
}

/** Whether a name or address can be recognized as private without a lookup. */
export function isLocalHost(host: string): boolean {
  return isIP(host) === 0 ? LOCAL_NAME.test(host.replace(/\.+$/, "")) : !isPublicAddress(host, []);
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}
