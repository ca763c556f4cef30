import { CastleError } from "../../support/errors/castle-error.ts";
import type { RemoteName } from "./failure.ts";
import type { FileChanges } from "./repository.ts";

/** One file, link or submodule in a Git tree. */
export interface TreeEntry {
  /** From the root of the listed tree, with slashes. */
  readonly path: string;
  /** Git's six digits: 100644 a file, 100755 an executable one, 120000 a link, 160000 a submodule. */
  readonly mode: string;
  /** Git's id of the content. */
  readonly id: string;
}

export interface SizedEntry extends TreeEntry {
  /** Bytes; 0 for submodules, and if the repository lacks the content. */
  readonly size: number;
}

/** The modes of entries that are not files. */
export const LINK = "120000";
export const SUBMODULE = "160000";

/** Whether Git refuses to check out a path, such as `../a` or `.git/config`. A commit can still contain it. */
export function isUnsafePath(path: string): boolean {
  return /(?:^|\/)(?:\.{0,2}|\.git)(?:\/|$)/i.test(path);
}

/** Whether the entry is a regular file, executable or not. */
export function isFile({ mode }: TreeEntry): boolean {
  return mode === "100644" || mode === "100755";
}

/** Parses the output of `git ls-tree -r -z`: "MODE TYPE ID\tPATH\0". */
export function parseTree(output: Buffer): readonly TreeEntry[] {
  return parseSizedTree(output).map(({ path, mode, id }) => ({ path, mode, id }));
}

/** The same with `--long`, which adds the padded size after the ID. */
export function parseSizedTree(output: Buffer): readonly SizedEntry[] {
  return output
    .toString("utf8")
    .split("\0")
    .filter((line) => line !== "")
    .map((line) => {
      const tab = line.indexOf("\t");
      const [mode = "", , id = "", size] = line.slice(0, tab).split(/ +/);
      return { path: line.slice(tab + 1), mode, id, size: Number(size) || 0 };
    });
}

/** Git would silently replace a file by a folder of its name, and the other way round. */
export function assertNoCollisions(
  remote: RemoteName,
  existing: readonly TreeEntry[],
  files: FileChanges,
): void {
  const removed = new Set([...files].flatMap(([path, content]) => (content === undefined ? [path] : [])));
  const kept = existing.filter(({ path }) => !removed.has(path)).map(({ path }) => path);
  const there = new Set(kept);
  const folders = new Set(kept.flatMap(listParentFolders));
  for (const [path, content] of files) {
    if (content === undefined) continue;
    const blocker = folders.has(path) ? path : listParentFolders(path).find((folder) => there.has(folder));
    if (blocker === undefined) continue;
    throw new CastleError("gitops/path-taken", {
      message: `castle needs to write ${path} in ${remote.url} (branch ${remote.branch}), but ${blocker} is ${folders.has(path) ? "a folder" : "not a folder"} there`,
      hint: `move or rename ${blocker} in the repository, or set gitops.path to another folder`,
      details: { remote: remote.url, branch: remote.branch, path: blocker },
    });
  }
}

/** a/b/c → a, a/b */
export function listParentFolders(path: string): string[] {
  const parts = path.split("/").slice(0, -1);
  return parts.map((_, index) => parts.slice(0, index + 1).join("/"));
}
