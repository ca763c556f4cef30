import type { Role } from "./castle.ts";
import type { AddressRange, Cidr } from "./address.ts";

/** Defaults for castle.yaml. Addresses have defaults only in a lab; on Proxmox they would be guesses. */
export type HypervisorKind = "lab" | "proxmox";

export const LAB_CIDR = "192.168.1.0/24";
export const LAB_HOSTS: readonly string[] = ["pve1", "pve2", "pve3"];
export const LAB_COUNT: Readonly<Record<Role, number>> = { controlplane: 3, worker: 2 };

/** The registry name for castle's images if castle.yaml sets none. A lab serves it; castle.local is not a real host. */
const LAB_REGISTRY = "castle.local";

/** One of castle's own images, by its name and version. */
export function ownImage(registry: string | undefined, name: string, version: string): string {
  return `${registry ?? LAB_REGISTRY}/${name}:${version}`;
}

/** Offsets into the lab's network. */
export const LAB_OFFSETS = { gateway: 1, vip: 210, controlPlanes: 211, workers: 214 };
const LAB_POOL = { first: 230, last: 239 };

/** Workers start at a fixed offset, or after the control planes if those extend past it. */
export function labWorkers(network: Cidr, controlPlanes: readonly number[]): number {
  const usual = network.base + LAB_OFFSETS.workers;
  const taken = controlPlanes.filter((address) => address >= usual && address < usual + LAB_COUNT.worker);
  return taken.length === 0 ? usual : Math.max(...controlPlanes) + 1;
}

export function labPool(network: Cidr): AddressRange {
  return { first: network.base + LAB_POOL.first, last: network.base + LAB_POOL.last };
}

/** The default site of a lab cluster. */
export const LAB_SITE = "blog";

export interface NodeSize {
  readonly cores: number;
  readonly memory: string;
  readonly disk: string;
}

/**
 * The lab's nodes are containers on one machine: memory is a limit rather than a reservation (a control plane
 * uses about 0.6 GiB), and the disk is a sparse file.
 */
export const DEFAULT_SIZE: Readonly<Record<HypervisorKind, Readonly<Record<Role, NodeSize>>>> = {
  lab: {
    controlplane: { cores: 2, memory: "2GiB", disk: "10GiB" },
    worker: { cores: 2, memory: "2GiB", disk: "10GiB" },
  },
  proxmox: {
    controlplane: { cores: 2, memory: "4GiB", disk: "20GiB" },
    worker: { cores: 4, memory: "8GiB", disk: "50GiB" },
  },
};

/** A lab's virtual machine has its own kernel, and boot partitions of 4 GiB. */
export const LAB_VM_SIZE: NodeSize = DEFAULT_SIZE.proxmox.controlplane;

/** For a lab's control plane that also runs pods. */
export const LAB_WORKLOADS_MEMORY = "4GiB";

/** The least memory that a node needs, in MiB. The Proxmox values are the Talos system requirements. */
export const MIN_MEMORY_MIB: Readonly<Record<HypervisorKind, Readonly<Record<Role, number>>>> = {
  lab: { controlplane: 1024, worker: 512 },
  proxmox: { controlplane: 2048, worker: 1024 },
};

/** GiB */
export const MIN_DISK_GIB: Readonly<Record<HypervisorKind, number>> = { lab: 4, proxmox: 10 };

/** In `backup.volumes`: present and future claims, except for file shares. */
export const ALL_CLAIMS = "*/*";
