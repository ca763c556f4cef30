import { existsSync, realpathSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join, relative } from "node:path";
import { isFile, parseTree, type TreeEntry, SUBMODULE } from "../../clients/git/tree-entry.ts";
import { formatBytes } from "../../support/format.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { type Base, findBase } from "./trees-base.ts";
import { exportTrees, MAX_FILE_BYTES, type Tree } from "./trees-export.ts";
import { type Checkout, openCheckout, readGit, runGit } from "./trees-git.ts";
import { readWorkingTree } from "./trees-working.ts";
import type { Unrendered } from "./documents.ts";

/** Private copies of the merge base and the working tree. They share files, so do not write to them. */
export interface Trees {
  readonly before: string;
  readonly after: string;
  /** The relative paths that differ. */
  readonly changed: readonly string[];
  readonly base: Base;
  /** How many commits the base has after the merge base. They are not compared. */
  readonly laterCommits: number;
  /** The real working tree. */
  readonly root: string;
  /** The messages of the commits since the merge base. */
  readonly messages: string;
  /** Changes that the copies do not show. */
  readonly unrendered: readonly Unrendered[];
  /**
   * Finds the version of a file that the change's author cannot have written: that of the base, or the file itself if
   * Git does not track it. Undefined if the change adds it. Both paths are absolute.
   */
  readonly findTrusted: (path: string) => string | undefined;
}

/** Such files are often large or in Git LFS, and do not describe objects. */
const MEDIA = /\.(?:png|jpe?g|gif|webp|svg|pdf|mp[34]|mov|mkv|iso|img|raw|qcow2|xz|zst|zip|bin|age)$/i;

/** Changes nothing in the repository. @throws CastleError diff/… */
export async function withTrees<T>(
  context: Pick<Checkout, "cwd" | "env" | "signal">,
  baseName: string | undefined,
  work: (trees: Trees) => Promise<T>,
): Promise<T> {
  const checkout = await openCheckout(context);
  const { laterCommits, ...base } = await findBase(checkout, baseName);
  const [listing, messages] = await Promise.all([
    runGit(checkout, ["ls-tree", "-r", "-z", base.commit]),
    readGit(checkout, ["rev-list", "--format=%B", "--encoding=UTF-8", `${base.commit}..HEAD`, "--"]),
  ]);
  const old = new Map(parseTree(listing).map((entry) => [entry.path, entry]));
  const scratch = await openScratch("diff");
  try {
    const [before, after] = [join(scratch.path, "before"), join(scratch.path, "after")];
    const objects = join(scratch.path, "objects");
    await mkdir(objects);
    const { index, tree, filtered } = await readWorkingTree(checkout, objects);
    const oversized = await exportTrees(
      checkout,
      new Map<string, Tree>().set(before, old).set(after, tree),
      objects,
    );
    const changed = [...new Set([...old.keys(), ...tree.keys()])]
      .filter((path) => !isSame(old.get(path), tree.get(path)))
      .sort();
    const unrendered = [
      ...changed.flatMap((path) => findGap(path, [old.get(path), tree.get(path)], oversized)),
      ...filtered.map((path) =>
        describeFile(path, "it has unstaged edits that need a Git filter; stage them with git add"),
      ),
    ];
    const root = checkout.cwd;
    const findTrusted = (path: string) => findTrustedFile(path, { root, before, versions: [old, index] });
    return await work({
      before,
      after,
      changed,
      base,
      laterCommits,
      root,
      messages,
      unrendered,
      findTrusted,
    });
  } finally {
    await scratch.remove();
  }
}

function isSame(one: TreeEntry | undefined, other: TreeEntry | undefined): boolean {
  return one !== undefined && one.id === other?.id && isFile(one) === isFile(other);
}

function findGap(
  path: string,
  versions: readonly (TreeEntry | undefined)[],
  oversized: ReadonlySet<string>,
): readonly Unrendered[] {
  if (versions.some((entry) => entry?.mode === SUBMODULE))
    return [
      {
        object: `Submodule ${path}`,
        reason: "it changed, and castle does not read submodules",
        isAffected: true,
      },
    ];
  if (!versions.some((entry) => oversized.has(entry?.id ?? ""))) return [];
  return [describeFile(path, `it is larger than ${formatBytes(MAX_FILE_BYTES)}`)];
}

function describeFile(path: string, reason: string): Unrendered {
  return { object: `File ${path}`, reason, isAffected: !MEDIA.test(path) };
}

function findTrustedFile(
  path: string,
  {
    root,
    before,
    versions,
  }: { readonly root: string; readonly before: string; readonly versions: readonly Tree[] },
): string | undefined {
  // Any folder on the way may be a link or a submodule that the change controls.
  const names = path.split("/");
  let current = "/";
  for (const [at, name] of names.entries()) {
    const next = join(current, name);
    current = existsSync(next) ? realpathSync.native(next) : next;
    const tracked = [next, current]
      .map((one) => relative(root, one))
      .find((one) => versions.some((tree) => tree.has(one)));
    if (tracked === undefined) continue;
    const old = join(before, tracked, ...names.slice(at + 1));
    return existsSync(old) ? old : undefined;
  }
  return path;
}
