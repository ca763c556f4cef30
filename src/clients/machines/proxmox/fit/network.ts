import { type Cidr, formatAddress, isUsable, parseCidr } from "../../../../spec/address.ts";
import type { PreflightFault } from "../../plan.ts";
import type { InterfaceResponse } from "../proxmox-responses.ts";
import type { ProxmoxHost } from "./inventory.ts";

/** What the user has chosen. */
export interface NetworkChoice {
  readonly bridge?: string | undefined;
  readonly gateway?: Cidr | undefined;
}

interface ProxmoxNetwork {
  readonly bridge: string;
  readonly vlan: number | undefined;
  /** The gateway's address in its network. */
  readonly gateway: Cidr;
  /** The hosts that are attached to it. */
  readonly hosts: readonly ProxmoxHost[];
}

const BLOCK_SIZE = 10;

/** Chooses the bridge and VLAN on which most hosts have their default gateway. */
export function chooseNetwork(
  hosts: readonly ProxmoxHost[],
  choice: NetworkChoice,
): ProxmoxNetwork | PreflightFault {
  const bridges = [...new Set(hosts.flatMap((host) => host.bridges))].sort();
  const allowed = bridges.filter((bridge) => bridge === (choice.bridge ?? bridge));
  if (allowed.length === 0) {
    return {
      message: `there is no bridge ${choice.bridge ?? "for the nodes"}, found ${bridges.join(", ") || "none"}`,
      hint: "create it in Proxmox, or choose another with --bridge",
    };
  }
  const links = hosts.flatMap(listLinks).filter(({ bridge }) => allowed.includes(bridge));
  const known = links.flatMap(({ bridge, vlan, cidr, router }) => {
    const gateway = choice.gateway ?? parseCidr(`${router}/${cidr.prefix}`);
    if (gateway?.base !== cidr.base) return [];
    const isElsewhere = (host: ProxmoxHost) =>
      listLinks(host).some(
        (link) => link.bridge === bridge && link.vlan === vlan && link.cidr.base !== cidr.base,
      );
    return [
      {
        bridge,
        vlan,
        gateway,
        hosts: hosts.filter((host) => host.bridges.includes(bridge) && !isElsewhere(host)),
      },
    ];
  });
  const [best] = known.toSorted((one, other) => other.hosts.length - one.hosts.length);
  if (best !== undefined) return best;
  const [bridge = ""] = allowed;
  if (choice.gateway !== undefined && allowed.length === 1) {
    return {
      bridge,
      vlan: undefined,
      gateway: choice.gateway,
      hosts: hosts.filter((host) => host.bridges.includes(bridge)),
    };
  }
  const [link] = links;
  const example =
    link === undefined
      ? ""
      : `; if a host is the router: --bridge ${link.bridge} --gateway ${formatAddress(link.cidr.address)}/${link.cidr.prefix}`;
  return {
    message: `the hosts have no ${choice.gateway === undefined ? "IPv4 gateway" : "address in the network of --gateway"} on ${allowed.join(", ")}`,
    hint: `specify the nodes' network with --bridge NAME --gateway ADDRESS/PREFIX${example}`,
  };
}

function listLinks({ interfaces }: ProxmoxHost) {
  return interfaces.flatMap((entry) => {
    const cidr = parseCidr(entry.cidr ?? "");
    return cidr === undefined ? [] : [{ ...findBridge(entry), cidr, router: entry.gateway }];
  });
}

/** A VLAN interface is named vmbr0.20 or vlan20, or has its device and tag as options. */
function findBridge({ iface, type, ...options }: InterfaceResponse) {
  if (type !== "vlan") return { bridge: iface, vlan: undefined };
  return {
    bridge: options["vlan-raw-device"] ?? iface.replace(/\.\d+$/, ""),
    vlan: options["vlan-id"] ?? Number(/\d+$/.exec(iface)?.[0]),
  };
}

export interface ChosenAddresses {
  readonly addresses: readonly string[] | undefined;
  readonly pool: string | undefined;
}

/**
 * Finds `count` consecutive unused addresses, and a range for the load balancer. Prefers whole blocks of ten from .210
 * downward, because Proxmox does not know the VIP that another cluster has next to its nodes.
 */
export function chooseAddresses(gateway: Cidr, used: readonly string[], count: number): ChosenAddresses {
  const taken = new Set([...used, formatAddress(gateway.address)]);
  const base = gateway.address - (gateway.address % 256);
  const take = (offsets: readonly number[], length: number) => {
    const range = offsets
      .map((offset) => Array.from({ length }, (_, index) => base + offset + index))
      .find((addresses) =>
        addresses.every((address) => isUsable(gateway, address) && !taken.has(formatAddress(address))),
      )
      ?.map(formatAddress);
    for (const address of range ?? []) taken.add(address);
    return range;
  };
  const all = Array.from({ length: 255 - count }, (_, index) => 255 - count - index);
  const blocks = all.filter((offset) => offset % BLOCK_SIZE === 0 && offset <= 210);
  const usual = take([210], Math.max(BLOCK_SIZE, count));
  const addresses = usual ?? take(blocks, Math.max(BLOCK_SIZE, count)) ?? take(all, count);
  // A cluster at .210 probably has its pool at .230.
  const pool = take(usual === undefined ? blocks : [230, ...blocks], BLOCK_SIZE) ?? take(all, 2);
  return { addresses, pool: pool && `${pool[0]}-${pool.at(-1)}` };
}
