import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../support/errors/castle-error.ts";
import { readFreeBytes } from "../support/disk-full.ts";
import { exists } from "../support/exists.ts";
import { formatBytes } from "../support/format.ts";
import { GoCaches, neededModules } from "./go-caches.ts";
import { type Part, pinsFiles } from "./part.ts";
import type { PartsPlan } from "./plan.ts";
import type { PartsStore } from "./store.ts";
import { GIB } from "../support/units.ts";

/** Measured from the caches and output of a full build, plus a reserve for other programs. */
const BYTES_PER_SECOND_OF_BUILD = (15 * GIB) / 1460;
const RESERVED_BYTES = 2 * GIB;
/** For sources that are downloaded before their turn. */
const SOURCES_BYTES = 2 * GIB;
/** An allowance for a part and the archive that it comes in. */
const BYTES_PER_DOWNLOAD = GIB / 8;

export interface CacheOptions {
  /** Keeps the Go caches for the next build (12 GiB), even if space is short. */
  readonly keepCaches?: boolean;
  /** Folder of the Go caches; by default inside the store. */
  readonly caches?: string;
}

interface BuildLocation {
  /** The store's folder, which also contains the caches by default. */
  readonly root: string;
  /** The folder `parts/` with the pinned modules. */
  readonly modules: string;
  readonly caches: GoCaches;
  /** The user asked to keep the caches. */
  readonly keepCaches: boolean;
}

export function locateBuild(
  { objects: { root }, modules }: PartsStore,
  options: CacheOptions,
): BuildLocation {
  const { caches = join(root, "go"), keepCaches = false } = options;
  return {
    root,
    modules,
    caches: new GoCaches(caches),
    keepCaches,
  };
}

/** Checks the free space for a plan, and changes nothing. @throws CastleError parts/disk-full */
export async function assertSpace(store: PartsStore, plan: PartsPlan, options: CacheOptions): Promise<void> {
  const { root, caches, keepCaches } = locateBuild(store, options);
  // The build checks again, after it has made room in the caches that an interrupted one left.
  const builds = keepCaches || (await exists(caches.root)) ? [] : plan.builds;
  const wanted = requiredBytesFor(builds) + plan.downloads.length * BYTES_PER_DOWNLOAD;
  const free = await readFreeBytes(root);
  if (free < wanted) throw spaceError(root, wanted, free);
}

/**
 * Frees disk space for the remaining parts, starting with what is cheapest to restore: unneeded modules, then compiled
 * packages, then all downloads.
 * @returns bytes that are still missing
 */
export async function freeBuildSpace(parts: readonly Part[], location: BuildLocation): Promise<number> {
  const { caches, keepCaches, modules } = location;
  const measures = [
    async () => caches.dropModules(await neededModules(modules, pinsFiles(parts))),
    () => caches.dropBuild(),
    () => caches.drop(),
  ];
  let missingBytes = await missingBytesFor(parts, location);
  for (const measure of keepCaches ? [] : measures) {
    if (missingBytes <= 0) break;
    await measure();
    missingBytes = await missingBytesFor(parts, location);
  }
  return missingBytes;
}

/** @throws CastleError parts/disk-full */
export async function assertBuildSpace(parts: readonly Part[], location: BuildLocation): Promise<void> {
  const missingBytes = await freeBuildSpace(parts, location);
  if (missingBytes <= 0) return;
  const wanted = requiredBytesFor(parts);
  const folder = location.keepCaches ? location.caches.root : location.root;
  throw spaceError(folder, wanted, wanted - missingBytes);
}

function spaceError(folder: string, wanted: number, free: number): CastleError {
  return new CastleError("parts/disk-full", {
    message: `the missing parts need up to ${formatBytes(wanted)} in ${folder}, but only ${formatBytes(free)} are free`,
    hint: "free up disk space, choose another cache with XDG_CACHE_HOME, or run castle parts import FILE",
    details: { free, wanted },
  });
}

/** Whether sources can be downloaded ahead without making space short for these parts. */
export async function hasRoomForSources(parts: readonly Part[], location: BuildLocation): Promise<boolean> {
  return (await missingBytesFor(parts, location)) + SOURCES_BYTES <= 0;
}

async function missingBytesFor(
  parts: readonly Part[],
  { root, caches, keepCaches }: BuildLocation,
): Promise<number> {
  const free = await readFreeBytes(keepCaches ? caches.root : root);
  return requiredBytesFor(parts) - free;
}

/**
 * Whether the folder's disk is full. Go does not always report that; it may report packages that it could not store as
 * missing.
 */
export async function isFull(folder: string): Promise<boolean> {
  const { bavail, bsize, ffree, files } = await statfs(folder);
  // File systems that create inodes as needed report none.
  return bavail * bsize < FULL_BYTES || (files > 0 && ffree < FULL_FILES);
}

const FULL_BYTES = 32 * 1024 ** 2;
const FULL_FILES = 64;

function requiredBytesFor(parts: readonly Part[]): number {
  if (parts.length === 0) return 0;
  const seconds = parts.reduce((sum, part) => sum + part.seconds, 0);
  return seconds * BYTES_PER_SECOND_OF_BUILD + RESERVED_BYTES;
}
