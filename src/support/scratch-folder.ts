import { createHash } from "node:crypto";
import { mkdtemp, readdir, readlink, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pid } from "node:process";
import { identify } from "./process-identity.ts";

/** A folder for the work of one run, private to it. */
export interface ScratchFolder {
  readonly path: string;
  readonly remove: () => Promise<void>;
}

/**
 * Creates a folder in `root`, and removes those left by killed processes. The owner is part of the name, so it is
 * recorded atomically.
 * @param purpose part of the name, castle-PURPOSE-…
 */
export async function openScratch(purpose: string, root = tmpdir()): Promise<ScratchFolder> {
  const mine = `castle-${purpose}-${await pidNamespace()}-`;
  // On macOS the temporary folder is behind a link, and programs write their resolved path into their output.
  const path = await mkdtemp(join(await realpath(root), `${mine}${pid}-${(await processMark(pid)) ?? ""}-`));
  // The work does not wait for it.
  const sweeping = sweep(root, mine).catch(() => undefined);
  return {
    path,
    remove: async () => {
      await sweeping;
      await rm(path, { recursive: true, force: true });
    },
  };
}

/** Gives `work` the path of a scratch folder, and removes it afterwards. */
export async function withScratch<T>(purpose: string, work: (folder: string) => Promise<T>): Promise<T> {
  const scratch = await openScratch(purpose);
  try {
    return await work(scratch.path);
  } finally {
    await scratch.remove();
  }
}

async function sweep(root: string, prefix: string): Promise<void> {
  for (const name of await readdir(root)) {
    if (!name.startsWith(prefix)) continue;
    const [owner = "", mark] = name.slice(prefix.length).split("-");
    if (!/^\d+$/.test(owner) || (await processMark(Number(owner))) === mark) continue;
    // In a shared folder, it may belong to another user.
    await rm(join(root, name), { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Distinguishes a process from a later one with the same number; undefined: there is none. */
async function processMark(owner: number): Promise<string | undefined> {
  const identity = await identify(owner);
  if (identity === undefined) return undefined;
  return createHash("sha256").update(`${identity.boot} ${identity.started}`).digest("hex").slice(0, 12);
}

/** Identifies the PID namespace, because processes in other containers are invisible. "0" without /proc. */
async function pidNamespace(): Promise<string> {
  const link = await readlink("/proc/self/ns/pid").catch(() => "");
  return /\d+/.exec(link)?.[0] ?? "0";
}

/** Gives `work` a new folder of mode 0700 whose path begins with `prefix`, and removes it afterwards. */
export async function withTemporaryFolder<T>(
  prefix: string,
  work: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = await mkdtemp(prefix);
  try {
    return await work(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
