import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { availableMemory } from "node:process";
import type { SiteLock } from "../../../formats/site-lock.ts";
import type { SourceFacts } from "../release.ts";
import { MIB } from "../../../support/units.ts";

/** Linux' magic number of a file system in memory (linux/magic.h). */
const TMPFS = 0x01021994;
/** Size of tree, pages, compressed copies and image together, as a multiple of the sources. */
const BUILD_SIZE_FACTOR = 8;
/** Minimum bytes of a build. */
const MIN_BUILD_BYTES = 64 * MIB;
/** Builds above this size use the disk: for them, creating files is not what takes time. */
const MAX_MEMORY_BYTES = 512 * MIB;
/** A build may use at most this fraction of the free memory: one part of four. */
const MEMORY_SHARE = 4;

interface BuildHost {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Linux's file system in memory. */
  readonly memory?: string;
  /** Reads the type and the free space of a file system. */
  readonly measure?: (path: string) => Promise<Pick<StatsFs, "type" | "bavail" | "bsize">>;
  /** Bytes. */
  readonly available?: number;
}

/**
 * Chooses the parent of the build folder: in memory for a small site, because creating thousands of files on a disk
 * can take longer than Hugo itself (docs/concepts/decisions/build-in-memory.md). A custom build command may write any amount,
 * so it gets the disk. TMPDIR overrides the choice.
 */
export async function chooseBuildRoot(
  { bytes }: Pick<SourceFacts, "bytes">,
  { build }: Pick<SiteLock, "build">,
  {
    environment,
    memory = "/dev/shm",
    measure = (path) => statfs(path),
    available = availableMemory(),
  }: BuildHost,
): Promise<string> {
  const required = bytes * BUILD_SIZE_FACTOR + MIN_BUILD_BYTES;
  const configured = environment["TMPDIR"] ?? "";
  if (
    configured !== "" ||
    build.kind === "command" ||
    required > MAX_MEMORY_BYTES ||
    required * MEMORY_SHARE > available
  )
    return tmpdir();
  const system = await measure(memory).catch(() => undefined);
  const isRoomy = system?.type === TMPFS && system.bavail * system.bsize >= required * MEMORY_SHARE;
  return isRoomy ? memory : tmpdir();
}
