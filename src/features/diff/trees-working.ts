import { type BigIntStats, lstatSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { LINK, SUBMODULE, type TreeEntry } from "../../clients/git/tree-entry.ts";
import { MAX_COPY_BYTES } from "../../manifests/read/repository/source-files.ts";
import { quoteMessage } from "../../support/quote.ts";
import { assertWithinLimits, OVERSIZED, type Tree } from "./trees-export.ts";
import { type Checkout, listGit, readGit } from "./trees-git.ts";

interface WorkingTree {
  readonly index: Tree;
  readonly tree: Tree;
  /** Edited files that Git would pass through a filter, such as git-crypt. `tree` has their staged content. */
  readonly filtered: readonly string[];
}

/**
 * Lists what `git add --all` would stage.
 * @param objects an object folder outside the repository, which receives the new content
 * @throws CastleError diff/conflicts, diff/too-large
 */
export async function readWorkingTree(checkout: Checkout, objects: string): Promise<WorkingTree> {
  const [index, listed] = await Promise.all([
    readIndex(checkout),
    listGit(checkout, ["ls-files", "-z", "--modified", "--others", "--exclude-standard"]),
  ]);
  assertWithinLimits(listed.length);
  const dirty = new Map(listed.map((path) => [path, readStatus(checkout, path)]));
  const edited = listed.filter((path) => index.has(path) && dirty.get(path)?.isFile());
  const filtered = await selectFiltered(checkout, edited);
  for (const path of filtered) dirty.delete(path);

  const tree = new Map(index);
  const store = (option: string, input: string) =>
    readGit(checkout, ["hash-object", "-w", option], { input, env: { GIT_OBJECT_DIRECTORY: objects } });
  const files: string[] = [];
  let bytes = 0;
  for (const [path, status] of dirty) {
    tree.delete(path);
    if (status === undefined) continue;
    if (status.isSymbolicLink()) {
      for (const other of tree.keys()) if (other.startsWith(`${path}/`)) tree.delete(other);
      tree.set(path, {
        path,
        mode: LINK,
        id: await store("--stdin", readlinkSync(join(checkout.cwd, path))),
      });
    } else if (status.isFile() && status.size > MAX_COPY_BYTES) {
      tree.set(path, { path, mode: "100644", id: OVERSIZED });
    } else if (status.isFile()) {
      files.push(path);
      bytes += Number(status.size);
    } else if (index.get(path)?.mode === SUBMODULE) {
      tree.set(path, { path, mode: SUBMODULE, id: "another commit" });
    }
  }
  assertWithinLimits(files.length, bytes);
  // Git converts line endings here as it does for a commit.
  const ids =
    files.length === 0 ? [] : (await store("--stdin-paths", files.map(quotePath).join("\n"))).split("\n");
  for (const [at, path] of files.entries()) tree.set(path, { path, mode: "100644", id: ids[at] ?? "" });
  return { index, tree, filtered: await selectTouched(checkout, filtered) };
}

async function readIndex(checkout: Checkout): Promise<Tree> {
  const index = new Map<string, TreeEntry>();
  for (const line of await listGit(checkout, ["ls-files", "-z", "--stage"])) {
    const [, mode = "", id = "", stage, path = ""] = /^(\d+) (\w+) (\d)\t(.*)$/s.exec(line) ?? [];
    if (stage !== "0") {
      throw new CastleError("diff/conflicts", {
        message: `${quoteMessage(path)} has an unresolved merge conflict`,
        hint: "resolve the conflicts that git status lists, then git add the files",
      });
    }
    index.set(path, { path, mode, id });
  }
  return index;
}

/** Undefined only if the file was deleted. */
function readStatus({ cwd }: Checkout, path: string): BigIntStats | undefined {
  try {
    return lstatSync(join(cwd, path), { bigint: true });
  } catch (cause) {
    const code = cause instanceof Error && "code" in cause ? String(cause.code) : "";
    const reason = path.includes("\uFFFD") ? "its name is not UTF-8" : code;
    if (reason === "ENOENT" || reason === "ENOTDIR") return undefined;
    throw new CastleError("command/usage", {
      message: `${quoteMessage(path)} cannot be read (${reason})`,
      hint: "correct its name or permissions",
      cause,
    });
  }
}

async function selectFiltered(checkout: Checkout, paths: readonly string[]): Promise<readonly string[]> {
  const { filters = [] } = checkout;
  if (filters.length === 0 || paths.length === 0) return [];
  const fields = await listGit(checkout, ["check-attr", "-z", "--stdin", "filter"], {
    input: paths.join("\0"),
  });
  return paths.filter((_, at) => filters.includes(fields[3 * at + 2] ?? ""));
}

/** Without its filter, Git also lists an unchanged file that was written in the same second as the index. */
async function selectTouched(checkout: Checkout, paths: readonly string[]): Promise<readonly string[]> {
  if (paths.length === 0) return [];
  const listing = await readGit(checkout, ["ls-files", "-z", "--debug"]);
  const staged = new Map(
    [...listing.matchAll(/^(.*)\0.*\n {2}mtime: (\d+):(\d+)/gm)].map(([, path, seconds, rest = ""]) => [
      path,
      BigInt(`${seconds}${rest.padStart(9, "0")}`),
    ]),
  );
  return paths.filter((path) => readStatus(checkout, path)?.mtimeNs !== staged.get(path));
}

function quotePath(path: string): string {
  return `"${path.replaceAll(/["\\\n]/g, (character) => JSON.stringify(character).slice(1, -1))}"`;
}
