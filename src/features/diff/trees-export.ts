import {
  linkSync,
  mkdirSync,
  realpathSync,
  symlinkSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { readBlobs } from "../../clients/git/blobs.ts";
import { isFile, isUnsafePath, parseTree, SUBMODULE, type TreeEntry } from "../../clients/git/tree-entry.ts";
import { MAX_COPY_BYTES } from "../../manifests/read/repository/source-files.ts";
import { formatBytes } from "../../support/format.ts";
import { tryCall } from "../../support/try-call.ts";
import { type Checkout, createPartialCloneError, readGit, runGit } from "./trees-git.ts";

/** In place of the ID of an uncommitted file that is too large to read. */
export const OVERSIZED = "oversized";

const MAX_FILES = 200_000;
const MAX_TOTAL_BYTES = 2 * 1024 ** 3;

/** By path. */
export type Tree = ReadonlyMap<string, TreeEntry>;

export async function readTree(checkout: Checkout, id: string, env = {}): Promise<Tree> {
  const listing = await runGit(checkout, ["ls-tree", "-r", "-z", id], { env });
  return new Map(parseTree(listing).map((entry) => [entry.path, entry]));
}

export function listChanged(before: Tree, after: Tree): readonly string[] {
  return [...new Set([...before.keys(), ...after.keys()])].sort().filter((path) => {
    const [one, other] = [before.get(path), after.get(path)];
    return one === undefined || one.id !== other?.id || isFile(one) !== isFile(other);
  });
}

/** @throws CastleError diff/too-large */
export function assertWithinLimits(files: number, bytes = 0): void {
  if (files <= MAX_FILES && bytes <= MAX_TOTAL_BYTES) return;
  throw new CastleError("diff/too-large", {
    message:
      files > MAX_FILES
        ? `The repository has ${files} files; the limit is ${MAX_FILES}`
        : `The repository's files have ${formatBytes(bytes)}; the limit is ${formatBytes(MAX_TOTAL_BYTES)}`,
    hint: "add generated files to .gitignore, or keep the manifests in a repository of their own",
  });
}

/**
 * Writes trees as Git stores them, which is how a cluster receives them. Synchronous calls are faster for small files.
 * @param trees by the folder to create
 * @param objects the object folder that has the uncommitted files
 * @returns the IDs of the files that are too large. Their copies are too large for any reader too, but take no space.
 */
export async function exportTrees(
  checkout: Checkout,
  trees: ReadonlyMap<string, Tree>,
  objects: string,
): Promise<ReadonlySet<string>> {
  const targets = createFolders(trees);
  const env = { GIT_ALTERNATE_OBJECT_DIRECTORIES: JSON.stringify(objects) };
  const input = [...targets.keys()].filter((id) => id !== OVERSIZED).join("\n");
  const { readable, oversized } = sortBySize(
    await readGit(checkout, ["cat-file", "--batch-check", "--buffer"], { input, env }),
  );
  const links: (Target & { readonly content: Buffer })[] = [];
  const blobs = readBlobs(readable, (args, ids) => runGit(checkout, args, { input: ids, env }));
  for await (const [{ id }, content] of blobs) {
    if (content === undefined) throw createPartialCloneError();
    let first: string | undefined;
    for (const target of targets.get(id) ?? []) {
      if (!isFile(target)) links.push({ ...target, content });
      else if (!attempt(() => first !== undefined && linkSync(first, target.path))) {
        writeFileSync(target.path, content);
        first = target.path;
      }
    }
  }
  for (const { path } of [...oversized].flatMap((id) => targets.get(id) ?? [])) {
    writeFileSync(path, "");
    truncateSync(path, MAX_COPY_BYTES + 1);
  }
  // Links come last, so that nothing is written through one. None may lead to this machine's files.
  const created = links.filter(({ content, path }) => attempt(() => symlinkSync(content, path)));
  for (const { root, path } of created)
    if (!attempt(() => `${realpathSync.native(path)}/`.startsWith(`${root}/`))) unlinkSync(path);
  return oversized;
}

/** An entry with an absolute path. */
interface Target extends TreeEntry {
  readonly root: string;
}

/** @returns the files and links to create, by the ID of their content */
function createFolders(trees: ReadonlyMap<string, Tree>): ReadonlyMap<string, readonly Target[]> {
  const targets = new Map<string, Target[]>();
  const folders = new Set<string>();
  for (const [root, tree] of trees) {
    assertWithinLimits(tree.size);
    // The repository reader finds the root by it.
    folders.add(join(root, ".git"));
    for (const entry of tree.values()) {
      if (isUnsafePath(entry.path)) continue;
      const path = join(root, entry.path);
      folders.add(entry.mode === SUBMODULE ? path : dirname(path));
      if (entry.mode === SUBMODULE) continue;
      if (!targets.has(entry.id)) targets.set(entry.id, []);
      targets.get(entry.id)?.push({ ...entry, root, path });
    }
  }
  for (const folder of folders) mkdirSync(folder, { recursive: true });
  return targets;
}

/** @param listing a line "ID TYPE SIZE" or "ID missing" for each object */
function sortBySize(listing: string) {
  const readable: { readonly id: string; readonly size: number }[] = [];
  const oversized = new Set([OVERSIZED]);
  for (const line of listing.split("\n").filter(Boolean)) {
    const [id = "", , size] = line.split(" ");
    if (size === undefined) throw createPartialCloneError();
    if (Number(size) > MAX_COPY_BYTES) oversized.add(id);
    else readable.push({ id, size: Number(size) });
  }
  const total = readable.reduce((sum, { size }) => sum + size, 0);
  assertWithinLimits(0, total);
  return { readable, oversized };
}

/** Whether the work neither throws nor returns false. */
function attempt(work: () => unknown): boolean {
  return tryCall(() => work() !== false) ?? false;
}
