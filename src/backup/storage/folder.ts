import { readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../errors/castle-error.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { BackupStorage } from "./storage.ts";

export const FREE_SPACE = "castle backup prune frees space there; --keep N keeps fewer backups";

export function isFull({ message }: Error): boolean {
  return /no space left on device|quota exceeded|EDQUOT/i.test(message);
}

/** A folder, made with mode 0700 by the first backup; files of mode 0600. */
export function createFolderStorage(folder: string): BackupStorage {
  const toPlaceError = (work: string) => (cause: NodeJS.ErrnoException) => {
    throw new CastleError("backup/place", {
      message: `${folder} cannot be ${work}: ${cause.message}`,
      hint: isFull(cause) ? FREE_SPACE : "choose another location: castle backup --to FOLDER",
      cause,
    });
  };
  return {
    description: folder,
    location: { folder },
    list: async (subfolder = "") => {
      const names = await readdir(join(folder, subfolder)).catch((error: NodeJS.ErrnoException) =>
        error.code === "ENOENT" ? [] : toPlaceError("read")(error),
      );
      const items = await Promise.all(
        names.map(async (name) => {
          const found = await stat(join(folder, subfolder, name)).catch(() => undefined);
          return found?.isFile() === true ? [{ name, bytes: found.size }] : [];
        }),
      );
      return items.flat();
    },
    read: (name) =>
      readFile(join(folder, name)).catch((error: NodeJS.ErrnoException) =>
        error.code === "ENOENT" ? undefined : toPlaceError("read")(error),
      ),
    write: (name, content) => writeFileAtomic(join(folder, name), content).catch(toPlaceError("written")),
    remove: (name) => rm(join(folder, name), { force: true }).catch(toPlaceError("written")),
  };
}
