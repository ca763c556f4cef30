import { formatAddress } from "../../../../spec/address.ts";
import type { Role } from "../../../../spec/castle.ts";
import { DEFAULT_SIZE } from "../../../../spec/defaults.ts";
import { vmId } from "../../../../spec/identity.ts";
import type { ProxmoxSections } from "../../../../spec/template.ts";
import type { PreflightFault } from "../../plan.ts";
import { ownershipTag } from "../../../../formats/proxmox/tags.ts";
import type { ApiAccess, Guest } from "../proxmox-client.ts";
import type { Inventory } from "./inventory.ts";
import { chooseAddresses, chooseNetwork, type NetworkChoice } from "./network.ts";
import { choosePlacement, describeRoom, findShortage, type NodeGroup, type Shape } from "./placement.ts";

/** A cluster's VM IDs are in a block of this size. */
const ID_BLOCK = 1000;

export interface FitOptions extends NetworkChoice, Omit<ApiAccess, "token"> {
  readonly name: string;
  readonly shapes?: readonly Shape[];
}

interface ProxmoxFit {
  readonly sections: ProxmoxSections;
  /** Unused ones, first for the VIP and then for the nodes. */
  readonly addresses: readonly string[];
  readonly maxCores: number;
  /** The hosts that the spec does not use, each with the reason. */
  readonly omitted: ReadonlyMap<string, string>;
}

/** Chooses the values for a new castle.yaml, or reports why the hosts lack the capacity. */
export function fitProxmox(inventory: Inventory, options: FitOptions): ProxmoxFit | PreflightFault {
  const { name, endpoint, trust } = options;
  const fault = checkInventory(inventory, name);
  if (fault !== undefined) return fault;
  const network = chooseNetwork(inventory.hosts, options);
  if ("message" in network) return network;
  const placement = choosePlacement(network.hosts, options.shapes);
  if (placement === undefined) {
    return {
      message: [
        "the hosts lack the capacity for a control plane and a worker:",
        ...network.hosts.map((host) => `${host.name}: ${describeRoom(host)}`),
      ].join("\n    "),
      hint: "each node needs 2 GiB of memory and 10 GiB on a storage for images, and a worker 5 GiB more for its data disk; each host needs 1 GiB more memory, and 1 GiB on a local directory storage",
    };
  }
  const { bridge, gateway, vlan } = network;
  const { hosts, controlPlanes, workers } = placement;
  const cidr = `${formatAddress(gateway.base)}/${gateway.prefix}`;
  const count = 1 + controlPlanes.hosts.length + workers.hosts.length;
  const { addresses, pool } = chooseAddresses(
    gateway,
    [...inventory.addresses, new URL(endpoint).hostname],
    count,
  );
  if (addresses === undefined) {
    return {
      message: `${cidr} has no ${count} consecutive unused addresses near its gateway`,
      hint: "choose another network with --bridge NAME --gateway ADDRESS/PREFIX",
    };
  }
  const omitted = new Map(inventory.unavailable);
  for (const host of inventory.hosts.filter((one) => !hosts.includes(one))) {
    const reason = network.hosts.includes(host)
      ? findShortage(host, placement)
      : `it has no bridge ${bridge} in ${cidr}`;
    omitted.set(host.name, reason ?? "the other hosts have more free capacity");
  }
  const proxmox = {
    endpoint,
    nodes: hosts.map((host) => host.name),
    datastore: placement.disks.storage,
    imageDatastore: placement.image.storage,
    bridge,
    pool: options.pool,
    vmIds: chooseIds(name, inventory.guests),
    ...(trust.kind === "certificate" && { ca: trust.pem }),
    ...(trust.kind === "insecure" && { insecure: true }),
  };
  const dns = hosts.find((host) => host.dns.length > 0)?.dns.slice();
  return {
    omitted,
    addresses,
    maxCores: Math.min(...hosts.map(({ cores }) => cores)),
    sections: {
      hypervisor: { proxmox },
      network: { cidr, gateway: formatAddress(gateway.address), vip: addresses[0], vlan, dns },
      nodes: {
        controlPlanes: toSection("controlplane", controlPlanes, addresses[1]),
        workers: toSection(
          "worker",
          workers,
          addresses[Math.min(4, addresses.length - workers.hosts.length)],
        ),
      },
      ...(workers.storage !== undefined && { storage: { size: `${workers.storage}GiB` } }),
      pool,
    },
  };
}

/** @param hint for a name that is in use */
export function checkInventory(
  { hosts, unavailable, guests }: Inventory,
  name: string,
  hint = "choose another --name",
): PreflightFault | undefined {
  if (hosts.length === 0) {
    const reasons = [...unavailable].map(([host, reason]) => `${host}: ${reason}`);
    return {
      message: ["no host is available", ...reasons].join("; "),
      hint: "on a Proxmox host: pvecm status",
    };
  }
  // With a second spec of the same name, castle up would take over the first one's machines.
  const nodeName = new RegExp(`^${name}-(cp|worker)-\\d+$`);
  const namesake = guests.find(
    (guest) => guest.tags.includes(ownershipTag(name)) || nodeName.test(guest.name),
  );
  return (
    namesake && {
      message: `the name ${name} is in use by VM ${namesake.vmid} (${namesake.name}) on ${namesake.host}`,
      hint,
    }
  );
}

/** Undefined if the block that follows from the cluster's name is free. */
function chooseIds(name: string, guests: readonly Guest[]) {
  const taken = new Set(guests.map(({ vmid }) => vmid - (vmid % ID_BLOCK)));
  let from = vmId(name, { role: "controlplane", index: 0 });
  if (!taken.has(from)) return undefined;
  while (taken.has(from)) from += ID_BLOCK;
  return { from };
}

function toSection(role: Role, { hosts, memory, disk }: NodeGroup, from: string | undefined) {
  // Proxmox does not start a machine that has more cores than its host.
  const cores = Math.min(DEFAULT_SIZE.proxmox[role].cores, ...hosts.map((host) => host.cores));
  return { count: hosts.length, from, cores, memory: `${memory}GiB`, disk: `${disk}GiB` };
}
