import { CastleError } from "../../support/errors/castle-error.ts";
import { readFreeBytes } from "../../support/disk-full.ts";
import type { LabFolders } from "../folders.ts";
import { MIB } from "../../support/units.ts";

/** A new lab may have to copy its images. An existing lab only writes logs. */
const REQUIRED_BYTES = { fresh: 2048 * MIB, kept: 128 * MIB };

/**
 * Checks the free disk space before a lab's daemon starts; machines have their own check.
 * @throws CastleError lab/disk-full
 */
export async function assertDiskSpace(
  { lab, states }: LabFolders,
  age: keyof typeof REQUIRED_BYTES,
): Promise<void> {
  const free = await readFreeBytes(states);
  const wanted = REQUIRED_BYTES[age];
  if (free >= wanted) return;
  throw new CastleError("lab/disk-full", {
    message: `Lab ${lab} needs ${wanted / MIB} MiB in ${states}, but only ${Math.floor(free / MIB)} MiB are free`,
    hint: "free up disk space (castle parts prune), or set CASTLE_LABS to another folder",
    details: { free, wanted },
  });
}
