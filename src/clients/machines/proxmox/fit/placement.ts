import type { Role } from "../../../../spec/castle.ts";
import { hostOf } from "../../../../spec/identity.ts";
import { contentOf, FILE_STORAGES, IMAGE_SPACE } from "../datastore-faults.ts";
import type { StorageResponse } from "../proxmox-responses.ts";
import type { ProxmoxHost } from "./inventory.ts";
import { GIB } from "../../../../support/units.ts";

/** Memory that stays free on each host. */
const RESERVE_GIB = 1;

// Numbers of control planes and workers to try, in order of preference.
const COUNTS = [
  [3, 2],
  [3, 1],
  [1, 1],
] as const;
const MEMORY_GIB = [
  [4, 8],
  [4, 4],
  [2, 8],
  [2, 4],
  [2, 2],
] as const;
/** The disks of a control plane and of a worker, and the worker's data disk. */
const DISK_GIB = [
  [20, 50, 100],
  [20, 50, 50],
  [20, 20, 50],
  [20, 20, 20],
  [10, 20, 20],
  [10, 10, 10],
  [10, 10, 5],
] as const;
const SMALLEST = { memory: 2, disk: 10 } as const;
const MAX_HOSTS = 5;

/** Sizes in GiB. */
export interface NodeGroup {
  /** The host of each node. */
  readonly hosts: readonly ProxmoxHost[];
  readonly memory: number;
  readonly disk: number;
  /** A data disk, in addition to `disk`. */
  readonly storage?: number;
}

/** The numbers of nodes, and their sizes in GiB. */
export interface Shape {
  readonly controlPlanes: GroupShape;
  readonly workers: GroupShape;
}

interface GroupShape extends Omit<NodeGroup, "hosts"> {
  readonly count: number;
}

const USUAL_SHAPES = COUNTS.flatMap((count) =>
  MEMORY_GIB.flatMap((memory) =>
    DISK_GIB.map((disk): Shape => {
      const group = (role: 0 | 1) => ({ count: count[role], memory: memory[role], disk: disk[role] });
      return { controlPlanes: group(0), workers: { ...group(1), storage: disk[2] } };
    }),
  ),
);

interface Storages {
  readonly disks: StorageResponse;
  readonly image: StorageResponse;
}

interface Placement {
  readonly disks: StorageResponse;
  readonly image: StorageResponse;
  readonly hosts: readonly ProxmoxHost[];
  readonly controlPlanes: NodeGroup;
  readonly workers: NodeGroup;
}

/**
 * Chooses storages, hosts and node sizes together. The image's storage lacks the content type import only if no other
 * fits; the preflight then prints the command that adds it.
 */
export function choosePlacement(
  hosts: readonly ProxmoxHost[],
  shapes: readonly Shape[] = USUAL_SHAPES,
): Placement | undefined {
  const all = [
    ...new Map(hosts.flatMap(({ storages }) => storages).map((one) => [one.storage, one])).values(),
  ];
  // Each host downloads the image under the same name, so several hosts cannot share its storage.
  const forImage = all.filter(
    ({ type = "", shared }) => FILE_STORAGES.has(type) && (shared !== true || hosts.length === 1),
  );
  return all
    .filter((disks) => contentOf(disks).includes("images"))
    .flatMap((disks) => forImage.flatMap((image) => listPlacements(hosts, { disks, image }, shapes)))
    .toSorted((one, other) => {
      const scores = score(one);
      return (
        score(other)
          .map((value, index) => value - (scores[index] ?? 0))
          .find(Boolean) ?? 0
      );
    })[0];
}

/** The criteria, the most important first; more is better. */
function score({ disks, image, hosts, controlPlanes, workers }: Placement): readonly number[] {
  return [
    Number(contentOf(image).includes("import")),
    new Set(controlPlanes.hosts).size,
    controlPlanes.hosts.length + workers.hosts.length,
    controlPlanes.memory + workers.memory,
    // etcd needs the latency of a local disk.
    Number(disks.shared !== true),
    sumDisks(controlPlanes) + sumDisks(workers),
    hosts.length,
    Number(disks.type !== "dir"),
    disks.avail ?? 0,
    Number(image.storage === "local"),
  ];
}

function listPlacements(
  all: readonly ProxmoxHost[],
  storages: Storages,
  shapes: readonly Shape[],
): readonly Placement[] {
  const usable = all.filter((host) => findShortage(host, storages) === undefined);
  // Workers go to the last hosts, so those with the most memory or disk space come last.
  return [freeMemory, (host: ProxmoxHost) => freeSpace(host, storages.disks)].flatMap((measure) => {
    const sorted = usable.toSorted((one, other) => measure(one) - measure(other) || 0).slice(-MAX_HOSTS);
    return sorted.flatMap((_, dropped) => {
      const hosts = sorted.slice(dropped);
      return shapes.map((shape) => placeShape(hosts, storages, shape)).find(fits) ?? [];
    });
  });
}

function placeShape(hosts: readonly ProxmoxHost[], { disks, image }: Storages, shape: Shape): Placement {
  const group = (role: Role, { count, ...sizes }: GroupShape): NodeGroup => ({
    hosts: Array.from({ length: count }, (_, index) => hostOf(hosts, role, index)),
    ...sizes,
  });
  return {
    disks,
    image,
    hosts,
    controlPlanes: group("controlplane", shape.controlPlanes),
    workers: group("worker", shape.workers),
  };
}

function sumDisks({ disk, storage = 0 }: NodeGroup): number {
  return disk + storage;
}

function fits(placement: Placement): boolean {
  const { hosts, controlPlanes, workers, disks } = placement;
  const sum = (measure: (group: NodeGroup) => number, on: readonly ProxmoxHost[]) =>
    [controlPlanes, workers].reduce(
      (total, group) => total + measure(group) * group.hosts.filter((host) => on.includes(host)).length,
      0,
    );
  return hosts.every((host) => {
    const needed = {
      memory: sum(({ memory }) => memory, [host]),
      disk: sum(sumDisks, disks.shared === true ? hosts : [host]),
    };
    return findShortage(host, placement, needed) === undefined;
  });
}

/** Says why a host cannot run nodes of this total size, by default the smallest node. */
export function findShortage(
  host: ProxmoxHost,
  { disks, image }: Storages,
  needed: Pick<NodeGroup, "memory" | "disk"> = SMALLEST,
): string | undefined {
  const missing = [disks, image].find(({ storage }) => !host.storages.some((own) => own.storage === storage));
  if (missing !== undefined)
    return `it has no active storage ${missing.storage}${missing === image ? " for the Talos image" : ""}`;
  const imageGib = IMAGE_SPACE / GIB;
  const hasRoom =
    freeMemory(host) >= needed.memory + RESERVE_GIB &&
    freeSpace(host, image) >= imageGib &&
    freeSpace(host, disks) >= needed.disk + (disks === image ? imageGib : 0);
  return hasRoom ? undefined : `it has too little free capacity (${describeRoom(host)})`;
}

export function describeRoom(host: ProxmoxHost): string {
  const memory = Number.isFinite(host.freeBytes) ? [`${freeMemory(host)} GiB of memory free`] : [];
  const storages = host.storages.map(
    (one) => `${freeSpace(host, one)} GiB free on ${one.storage} for ${one.content}`,
  );
  return [...memory, ...(storages.length === 0 ? ["no storage"] : storages)].join("; ");
}

function freeMemory({ freeBytes }: ProxmoxHost): number {
  return Math.floor(freeBytes / GIB);
}

function freeSpace({ storages }: ProxmoxHost, { storage }: StorageResponse): number {
  return Math.floor((storages.find((own) => own.storage === storage)?.avail ?? Infinity) / GIB);
}
