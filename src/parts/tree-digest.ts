import { createHash } from "node:crypto";
import { lstatSync } from "node:fs";
import { join } from "node:path";
import { tarStream } from "../clients/registry/tar-stream.ts";
import { treeEntries } from "../clients/registry/tree-entries.ts";

/** The hash of a tree's paths, modes, links and contents: that of its deterministic tar. */
export async function treeDigest(folder: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of tarStream(treeEntries(folder))) hash.update(chunk);
  return hash.digest("hex");
}

/** A value that changes whenever a file in the tree is written. It is cheap to compute and is not a content digest. */
export function treeStamp(folder: string): string {
  const hash = createHash("sha256");
  for (const entry of treeEntries(folder)) {
    hash.update(`${entry.type}\0${entry.path}\0`);
    if (entry.type === "symlink" || entry.type === "hardlink") hash.update(entry.target);
    if (entry.type !== "file") continue;
    const { size, mtimeMs, mode } = lstatSync(join(folder, entry.path));
    hash.update(`${size}\0${mtimeMs}\0${mode}\0`);
  }
  return hash.digest("hex");
}
