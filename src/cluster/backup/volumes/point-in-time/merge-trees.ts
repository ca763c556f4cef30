import { CastleError } from "../../../../support/errors/castle-error.ts";
import { sha256 } from "../../../../support/sha256.ts";
import type { ChangedEntry, Totals } from "./protocol.ts";
import {
  buildNode,
  formatNode,
  formatTree,
  hasAttributes,
  parseNode,
  parseTree,
  type Tree,
  type TreeNode,
} from "./tree-nodes.ts";
import type { TreeStore } from "./tree-store.ts";

export interface MergeRequest {
  /** The root tree of the snapshot that was read while the volume changed. */
  readonly base: string;
  /** The root tree of a snapshot from after the capture. Only the extended attributes of changed entries are used. */
  readonly later?: string | undefined;
  /** Of the volume, in both. */
  readonly path: string;
  readonly root: ChangedEntry;
  /** The stored files, by the `content` of the changed entries. */
  readonly contents: Tree;
}

export interface MergedTrees {
  /** The ID of the root tree. */
  readonly tree: string;
  /** The JSON of the new trees. */
  readonly trees: readonly string[];
  /** What it has more than the base. */
  readonly added: Totals;
  /** An entry next to a change has extended attributes, which the watcher cannot read. */
  readonly usesAttributes: boolean;
}

/** The same entry in the base and in the later snapshot. */
type Sources = readonly (TreeNode | undefined)[];

export async function readFolder(
  store: TreeStore,
  node: Pick<TreeNode, "subtree"> | undefined,
): Promise<Tree> {
  return node?.subtree === undefined ? new Map() : parseTree(await store.readTree(node.subtree));
}

/** The node at a path, such as /var/mnt, in the snapshot with this root tree. */
export async function findNode(store: TreeStore, tree: string, path: string): Promise<TreeNode | undefined> {
  let node: TreeNode | undefined = { name: "", type: "dir", subtree: tree };
  for (const name of splitPath(path)) node = parseNode((await readFolder(store, node)).get(name));
  return node;
}

function select(folders: readonly Tree[], name: string): Sources {
  return folders.map((folder) => parseNode(folder.get(name)));
}

function splitPath(path: string): readonly string[] {
  return path.split("/").filter(Boolean);
}

/**
 * Builds the trees of the captured state: what has not changed comes from the base, and the rest from the capture.
 * @throws CastleError volume/failed if these do not fit together, backup/…
 */
export async function mergeTrees(store: TreeStore, request: MergeRequest): Promise<MergedTrees> {
  const trees: string[] = [];
  const added = { files: 0, bytes: 0 };
  let usesAttributes = false;
  const save = (tree: Tree) => {
    const json = formatTree(tree);
    trees.push(json);
    return sha256(json);
  };
  const read = async (node: TreeNode | undefined) => {
    const tree = await readFolder(store, node);
    usesAttributes ||= [...tree.values()].some(hasAttributes);
    return tree;
  };

  const count = async (node: TreeNode | undefined, sign: 1 | -1): Promise<void> => {
    if (node?.type === "file")
      Object.assign(added, { files: added.files + sign, bytes: added.bytes + sign * (node.size ?? 0) });
    for (const entry of (await read(node)).values()) await count(parseNode(entry), sign);
  };

  const mergeEntry = async (entry: ChangedEntry, sources: Sources): Promise<TreeNode> => {
    const same = sources.findLast((source) => source?.inode === entry.inode);
    const node = { ...buildNode(entry), extended_attributes: same?.extended_attributes };
    const [before] = sources;
    if (node.type !== "dir" || before?.type !== "dir") await count(before, -1);
    if (node.type === "dir") return { ...node, subtree: await mergeFolder(entry, sources) };
    if (node.type !== "file") return node;
    const stored = parseNode(request.contents.get(entry.content ?? ""));
    if (stored === undefined || (stored.size ?? 0) !== entry.size) throw mismatchError();
    await count(stored, 1);
    return { ...node, size: entry.size, content: stored.content ?? [] };
  };

  const mergeFolder = async ({ kept, changed }: ChangedEntry, sources: Sources): Promise<string> => {
    const folders = await Promise.all(sources.map(read));
    const [before = new Map<string, string>()] = folders;
    const tree = new Map<string, string>();
    for (const name of kept) tree.set(name, before.get(name) ?? throwMismatch());
    for (const entry of changed)
      tree.set(entry.name, formatNode(await mergeEntry(entry, select(folders, entry.name))));
    for (const [name, node] of before) if (!tree.has(name)) await count(parseNode(node), -1);
    return save(tree);
  };

  /** Each folder above the volume has only the next one in it. */
  const mergeAbove = async ([name = "", ...rest]: readonly string[], sources: Sources): Promise<string> => {
    const below = select(await Promise.all(sources.map(read)), name);
    const node =
      rest.length === 0
        ? await mergeEntry({ ...request.root, name }, below)
        : { ...(below[0] ?? throwMismatch()), subtree: await mergeAbove(rest, below) };
    return save(new Map([[name, formatNode(node)]]));
  };

  const roots = [request.base, request.later].map((subtree) => ({ name: "", type: "dir", subtree }));
  const tree = await mergeAbove(splitPath(request.path), roots);
  return { tree, trees, added, usesAttributes };
}

/** As when a folder is moved away and back while restic reads it. */
export const MISMATCH = "files were moved while they were read";

export function mismatchError(): CastleError {
  return new CastleError("volume/failed", { message: MISMATCH });
}

function throwMismatch(): never {
  throw mismatchError();
}
