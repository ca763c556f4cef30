import { computeDigest } from "../support/sha256.ts";
import type { Role } from "./castle.ts";
import { known } from "./known.ts";

/** The World Wide Name by which Talos finds the data disk of `storage`. It ends with "castle" in ASCII. */
export const STORAGE_WWN = "5000636173746c65";

/** fortress-cp-1, fortress-worker-1: the index counts from 0, the name from 1. */
export function nodeName(castle: string, role: Role, index: number): string {
  return `${castle}-${role === "controlplane" ? "cp" : "worker"}-${index + 1}`;
}

/** The offset of worker VM IDs, so that either group can grow independently. */
const WORKERS_OFFSET = 100;
/** Derived IDs are blocks of 1000 from 100000 to 999000, far from manually assigned IDs. */
const BLOCKS = 900;

/**
 * A node's VM ID. Each cluster has a block of ids that starts at `from` or is derived from its name; two names collide
 * with a chance of 1 in 900. A node keeps its ids as long as it keeps its name.
 */
export function vmId(castle: string, node: { role: Role; index: number }, from?: number): number {
  const first = from ?? (100 + (hash(castle).readUInt32BE(0) % BLOCKS)) * 1000;
  return first + (node.role === "worker" ? WORKERS_OFFSET : 0) + node.index;
}

/** The first VM ID of a named pool: one of 90000 blocks of 1000 with eight digits. */
export function derivePoolVmId(castle: string, pool: string): number {
  return (10_000 + (hash(`${castle}/${pool}`).readUInt32BE(0) % 90_000)) * 1000;
}

/** The offset of a named pool in a lab's network: one of the blocks of ten from .20 to .190. */
export function derivePoolOffset(pool: string): number {
  return 20 + (hash(pool).readUInt32BE(0) % 18) * 10;
}

/**
 * Control planes go to the hosts in turn, workers in the opposite order: the last host, which has the fewest
 * control planes, gets the first worker. A node's host depends on nothing but its own number and the hosts, so
 * that growing one group moves no machine of the other.
 */
export function hostOf<Host>(hosts: readonly Host[], role: Role, index: number): Host {
  const turn = index % hosts.length;
  return known(hosts[role === "controlplane" ? turn : hosts.length - 1 - turn]);
}

/**
 * One MAC per name, with the Proxmox prefix. They are derived, so they survive the loss of all state. Hash collisions
 * within a cluster are resolved by name order.
 */
export function macAddresses(castle: string, names: readonly string[]): ReadonlyMap<string, string> {
  const taken = new Set<string>();
  return new Map(
    names.map((name) => {
      let attempt = 0;
      let mac = deriveMac(castle, name, attempt);
      while (taken.has(mac)) mac = deriveMac(castle, name, ++attempt);
      taken.add(mac);
      return [name, mac];
    }),
  );
}

export function deriveMac(castle: string, name: string, attempt = 0): string {
  const tail = hash(`${castle}/${name}${attempt === 0 ? "" : `/${attempt}`}`)
    .subarray(0, 3)
    .toString("hex");
  return `BC:24:11:${tail.replaceAll(/(..)(?=.)/g, "$1:")}`.toUpperCase();
}

function hash(text: string): Buffer {
  return computeDigest("sha256", text);
}

/** udev's name for scsi0 of a Proxmox machine. Unlike /dev/sda, it is the same disk in every boot. */
export const SYSTEM_DISK_LINK = "/dev/disk/by-id/scsi-0QEMU_QEMU_HARDDISK_drive-scsi0";

/** Talos registers a node under the first label of its host name. */
export function dropDomain(hostname: string): string {
  return hostname.replace(/\..*/, "");
}
