import { mkdir, readdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { openScratch } from "../../support/scratch-folder.ts";
import { sha256 } from "../../support/sha256.ts";
import type { RemoteName } from "./failure.ts";

/** Git itself packs a repository once one of its 256 object folders has this many files (gc.auto: 6700). */
const REPACK_FROM_FILES = 27;

export interface AcquiredClone {
  readonly folder: string;
  /** Keeps the copy for the next run. A killed run does not block the next one. */
  readonly release: () => Promise<void>;
}

/**
 * Takes the copy that the last run kept below `root`, so that only what is new has to be fetched. It moves to a folder of
 * this run's own: a second run at the same time finds none, and starts with an empty one. Both are made private.
 */
export async function acquireClone(root: string, { url, branch }: RemoteName): Promise<AcquiredClone> {
  await mkdir(root, { recursive: true, mode: 0o700 });
  const scratch = await openScratch("manifests", root);
  const folder = join(scratch.path, "manifests.git");
  const kept = join(root, `${sha256(`${url}\n${branch}`).slice(0, 16)}.git`);
  // There is none yet, or another run has it.
  await rename(kept, folder).catch(() => undefined);
  return {
    folder,
    release: async () => {
      // If another run has put its copy back first, this one is deleted.
      if (!(await needsRepack(folder))) await rename(folder, kept).catch(() => undefined);
      await scratch.remove();
    },
  };
}

/** Whether the copy has too many loose objects. It is then deleted, and the next fetch gets one pack. */
async function needsRepack(folder: string): Promise<boolean> {
  return (await readdir(join(folder, "objects", "17")).catch(() => [])).length > REPACK_FROM_FILES;
}
