import { lstat, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { PartsStore } from "./store.ts";

/** Store entries that the current catalog does not use, and the space that removing them frees. */
export interface Leftovers {
  /** Digests of objects. */
  readonly objects: readonly string[];
  /** Keys of recipes. */
  readonly recipes: readonly string[];
  /** Excludes files that are shared with remaining objects. */
  readonly bytes: number;
}

/**
 * Finds leftovers of other castle versions: recipes that are not in the catalog, and objects that only they reference.
 * Anything that a lab on this machine uses is kept.
 * @param inUse digests of objects that something on this machine uses
 */
export async function findLeftovers(store: PartsStore, inUse: ReadonlySet<string>): Promise<Leftovers> {
  const { root } = store.objects;
  const known = await store.knownParts();
  const keep = new Set(inUse);
  const recipes: string[] = [];
  for (const name of await namesIn(join(root, "recipes"))) {
    const key = name.replace(/\.json$/, "");
    const digest = await store.objects.digest(key);
    const isUsed = known.has(key) || (digest !== undefined && inUse.has(digest));
    if (!isUsed) recipes.push(key);
    else if (digest !== undefined) keep.add(digest);
  }
  const folders = (await namesIn(join(root, "objects"))).filter((name) => !name.endsWith(".stamp"));
  const objects = folders.filter((digest) => !keep.has(digest));
  return { objects, recipes, bytes: await bytesOf(objects.map((digest) => join(root, "objects", digest))) };
}

/**
 * Requires the store's lock. Recipes are removed first, so that an interruption leaves only orphaned objects for the
 * next run.
 */
export async function removeLeftovers(store: PartsStore, { objects, recipes }: Leftovers): Promise<void> {
  const { root } = store.objects;
  for (const key of recipes) await rm(join(root, "recipes", `${key}.json`), { force: true });
  for (const digest of objects) {
    await rm(join(root, "objects", `${digest}.stamp`), { force: true });
    await rm(join(root, "objects", digest), { recursive: true, force: true });
  }
}

/** Digests of the objects that labs of this user have in their settings, and that any process has mounted. */
export async function findObjectsInUse(labs: string): Promise<ReadonlySet<string>> {
  const settings = (await namesIn(labs)).map((lab) => join(labs, lab, "lab.json"));
  const processes = (await namesIn("/proc")).filter((name) => /^\d+$/.test(name));
  const mounts = processes.map((pid) => `/proc/${pid}/mountinfo`);
  const digests = new Set<string>();
  for (const file of [...settings, ...mounts]) {
    // Processes end while they are looked at, and a lab may have no settings yet.
    const text = await readFile(file, "utf8").catch(() => "");
    for (const [, digest = ""] of text.matchAll(/\/objects\/([0-9a-f]{64})\b/g)) digests.add(digest);
  }
  return digests;
}

/** A hard-linked file counts only if all its links are removed. */
async function bytesOf(folders: readonly string[]): Promise<number> {
  const linked = new Map<string, { names: number; size: number }>();
  let bytes = 0;
  for (const folder of folders) {
    for (const path of await readdir(folder, { recursive: true })) {
      const stat = await lstat(join(folder, path));
      if (!stat.isFile()) continue;
      const inode = `${stat.dev}:${stat.ino}`;
      const file = linked.get(inode) ?? { names: stat.nlink, size: stat.blocks * 512 };
      file.names--;
      linked.set(inode, file);
      if (file.names === 0) bytes += file.size;
    }
  }
  return bytes;
}

function namesIn(folder: string): Promise<string[]> {
  return readdir(folder).catch(() => []);
}
