import { existsSync, realpathSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join, relative } from "node:path";
import { type TreeEntry, SUBMODULE } from "../../clients/git/tree-entry.ts";
import { MAX_COPY_BYTES } from "../../manifests/read/repository/source-files.ts";
import { formatBytes } from "../../support/format.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { type Base, findBase, verify } from "./trees-base.ts";
import { exportTrees, listChanged, readTree, type Tree } from "./trees-export.ts";
import { type Checkout, openCheckout, readGit } from "./trees-git.ts";
import { mergeWorkingTree } from "./trees-merge.ts";
import type { TreePair } from "./render/render.ts";
import { readWorkingTree } from "./trees-working.ts";
import type { Unrendered } from "./documents.ts";

/** Private copies of the base and of the result of the merge. They share files, so do not write to them. */
export interface Trees extends TreePair {
  readonly base: Base;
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

const MAX_EARLIER_COMMITS = 500;
/** Such files do not describe objects. */
const MEDIA = /\.(?:md|png|jpe?g|gif|webp|svg|pdf|mp[34]|mov|mkv|iso|img|raw|qcow2|xz|zst|zip|bin|age)$/i;

/** Changes nothing in the repository. @throws CastleError diff/… */
export async function withTrees<T>(
  context: Pick<Checkout, "cwd" | "env" | "signal">,
  baseName: string | undefined,
  work: (trees: Trees) => Promise<T>,
): Promise<T> {
  const checkout = await openCheckout(context);
  const base = await findBase(checkout, baseName);
  const tip = base.tip ?? base.commit;
  const [old, messages] = await Promise.all([
    readTree(checkout, tip),
    readGit(checkout, ["rev-list", "--format=%B", "--encoding=UTF-8", `${tip}..HEAD`, "--"]),
  ]);
  const scratch = await openScratch("diff");
  try {
    const [before, after] = [join(scratch.path, "before"), join(scratch.path, "after")];
    const objects = join(scratch.path, "objects");
    await mkdir(objects);
    const { index, tree: working, filtered } = await readWorkingTree(checkout, objects);
    const { tree, conflicts } = await mergeWorkingTree(checkout, base, [old, working], objects);
    const oversized = await exportTrees(
      checkout,
      new Map<string, Tree>().set(before, old).set(after, tree),
      objects,
    );
    const changed = listChanged(old, tree);
    const unrendered = [
      ...changed.flatMap((path) => findGap(path, [old.get(path), tree.get(path)], oversized)),
      ...filtered.map((path) =>
        describeFile(path, "it has unstaged edits that need a Git filter; stage them with git add"),
      ),
      ...conflicts.map((path) =>
        describeFile(
          path,
          `${base.name} has changed it too; run git merge ${base.name}, and then castle diff again`,
        ),
      ),
    ];
    const root = checkout.cwd;
    const findTrusted = (path: string) => findTrustedFile(path, { root, before, versions: [old, index] });
    let [depth, newer] = [0, old];
    const readEarlier: Trees["readEarlier"] = async (isInput) => {
      while (depth < MAX_EARLIER_COMMITS) {
        depth += 1;
        const commit = await verify(checkout, `${tip}~${depth}`);
        if (commit === "") break;
        const [older, last] = [await readTree(checkout, commit), newer];
        newer = older;
        if (listChanged(older, last).every((path) => older.has(path) && last.has(path) && !isInput(path)))
          continue;
        const folder = join(scratch.path, commit);
        await exportTrees(checkout, new Map([[folder, older]]), objects);
        return { commit, before: folder, changed: listChanged(older, tree) };
      }
      return undefined;
    };
    return await work({ before, after, changed, base, root, messages, unrendered, findTrusted, readEarlier });
  } finally {
    await scratch.remove();
  }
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
  return [describeFile(path, `it is larger than ${formatBytes(MAX_COPY_BYTES)}`)];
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
