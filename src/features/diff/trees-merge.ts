import { join } from "node:path";
import { authorEnvironment, CASTLE_AUTHOR } from "../../clients/git/git.ts";
import type { Base } from "./trees-base.ts";
import { listChanged, readTree, type Tree } from "./trees-export.ts";
import { type Checkout, listGit, readGit } from "./trees-git.ts";

export interface MergedTree {
  readonly tree: Tree;
  readonly conflicts: readonly string[];
}

/**
 * The result of merging the working tree into the base's tip. A file with a conflict stays as the tip has it.
 * @param objects the object folder that has the uncommitted files
 */
export async function mergeWorkingTree(
  checkout: Checkout,
  base: Base,
  [tip, working]: [Tree, Tree],
  objects: string,
): Promise<MergedTree> {
  if (base.tip === undefined) return { tree: working, conflicts: [] };
  const ancestor = await readTree(checkout, base.commit);
  const [later, differing] = [listChanged(ancestor, tip), listChanged(tip, working)].map(
    (all) => new Set(all),
  );
  const own = listChanged(ancestor, working).filter((path) => differing?.has(path));
  const shared = own.filter((path) => later?.has(path));
  // An uncommitted file that is too large, or a changed submodule, has no ID that Git could merge.
  const unstored = own.filter((path) => /[^\da-f]/.test(working.get(path)?.id ?? ""));
  const merged =
    shared.length === 0
      ? undefined
      : await runMerge(checkout, base, copyPaths(working, ancestor, unstored), objects);
  const conflicts = merged?.conflicts ?? shared;
  const tree = merged ? copyPaths(merged.tree, working, unstored) : copyPaths(tip, working, own);
  return { tree: copyPaths(tree, tip, conflicts), conflicts };
}

function copyPaths(target: Tree, source: Tree, paths: readonly string[]): Tree {
  const tree = new Map(target);
  for (const path of paths) {
    const entry = source.get(path);
    if (entry === undefined) tree.delete(path);
    else tree.set(path, entry);
  }
  return tree;
}

/** Undefined before Git 2.38. It runs outside the working tree, whose attributes can select a program for the merge. */
async function runMerge(checkout: Checkout, { commit, tip = commit }: Base, working: Tree, objects: string) {
  const locate = (...option: string[]) =>
    readGit(checkout, ["rev-parse", "--path-format=absolute", ...option]);
  const env = {
    ...authorEnvironment(CASTLE_AUTHOR),
    GIT_DIR: await locate("--git-dir"),
    GIT_ALTERNATE_OBJECT_DIRECTORIES: JSON.stringify(await locate("--git-path", "objects")),
    GIT_OBJECT_DIRECTORY: objects,
    GIT_WORK_TREE: objects,
    GIT_INDEX_FILE: join(objects, "no-index"),
  };
  const outside = { ...checkout, cwd: objects };
  const input = [...working.values()].map(({ mode, id, path }) => `${mode} ${id}\t${path}\0`).join("");
  const staged = { input, env: { ...env, GIT_INDEX_FILE: join(objects, "index") } };
  await readGit(outside, ["update-index", "-z", "--index-info"], staged);
  const root = await readGit(outside, ["write-tree", "--missing-ok"], staged);
  const head = await readGit(outside, ["commit-tree", root, "-p", commit, "-m", "Working tree"], { env });
  const merge = ["merge-tree", "--write-tree", "-z", "--name-only", "--no-messages", tip, head];
  const [result, ...conflicts] = await listGit(outside, merge, { env, accept: [1, 129] });
  return result === undefined ? undefined : { tree: await readTree(outside, result, env), conflicts };
}
