import { lstatSync, readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { TarEntry } from "./tar-entry.ts";

/**
 * The entries of a folder's tree, sorted by path (byte order), parents first; the folder itself is left out.
 * Hard links stay links, between folders as well where they are given the same `inodes`. Owners and times
 * are not kept. At once: a turn of the thread pool for each file takes several times as long.
 * @param inodes the first path of every inode with more than one name
 * @throws CastleError image/unsupported-file for devices, sockets and pipes
 */
export function treeEntries(folder: string, prefix = "", inodes = new Map<string, string>()): TarEntry[] {
  return readdirSync(folder)
    .sort(byBytes)
    .flatMap((name): TarEntry | TarEntry[] => {
      const file = join(folder, name);
      const path = prefix === "" ? name : `${prefix}/${name}`;
      const stat = lstatSync(file);
      const mode = stat.mode & 0o7777;
      if (stat.isDirectory()) return [{ type: "directory", path, mode }, ...treeEntries(file, path, inodes)];
      if (stat.isSymbolicLink()) return { type: "symlink", path, target: readlinkSync(file) };
      if (!stat.isFile()) {
        throw new CastleError("image/unsupported-file", {
          message: `${file} cannot be archived: it is not a file, folder or link`,
        });
      }
      if (stat.nlink > 1) {
        const inode = `${stat.dev}:${stat.ino}`;
        const first = inodes.get(inode);
        if (first !== undefined) return { type: "hardlink", path, target: first };
        inodes.set(inode, path);
      }
      return { type: "file", path, mode, content: { file, size: stat.size } };
    });
}

export function byBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}
