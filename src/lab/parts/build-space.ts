import { mkdir, statfs } from "node:fs/promises";
import { CastleError } from "../../errors/castle-error.ts";
import { formatBytes } from "../../support/format.ts";
import { type GoCaches, neededModules } from "./go-caches.ts";
import { type Part, pinsFiles } from "./part.ts";

const GIB = 1024 ** 3;
/** Measured: caches and products of a whole build, and what is left to others on the disk. */
const BYTES_PER_SECOND_OF_BUILD = (15 * GIB) / 1460;
const RESERVED_BYTES = 2 * GIB;
/** For sources that are downloaded before their turn. */
const SOURCES_BYTES = 2 * GIB;

interface BuildLocation {
  /** Folder of the store, which the caches lie in unless the user says otherwise. */
  readonly root: string;
  /** The folder `parts/` with the pinned modules. */
  readonly modules: string;
  readonly caches: GoCaches;
  /** The user wants to have the caches kept: they are not touched. */
  readonly keepCaches: boolean;
}

/**
 * Frees disk space for the parts that are left, first what is cheapest to restore: modules that none of them needs,
 * then what was compiled, then all that was downloaded.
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
  throw new CastleError("parts/disk-full", {
    message: `building the parts takes up to ${formatBytes(wanted)} in ${folder}, and ${formatBytes(wanted - missingBytes)} are free`,
    hint: "free some disk, choose another cache with XDG_CACHE_HOME, or castle parts import FILE",
    details: { free: wanted - missingBytes, wanted },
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
  const free = await freeBytes(keepCaches ? caches.root : root);
  return requiredBytesFor(parts) - free;
}

/**
 * Whether nothing can be written there: Go does not always say so, but reports packages as missing that it could not
 * store.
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

async function freeBytes(folder: string): Promise<number> {
  await mkdir(folder, { recursive: true });
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}
