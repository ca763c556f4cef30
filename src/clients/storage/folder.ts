import { createReadStream } from "node:fs";
import { readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { CHUNK_BYTES, joinChunks } from "../../support/chunks.ts";
import { interruptible } from "../../support/interruptible.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import {
  type BackupStorage,
  type ByteRange,
  FULL,
  FULL_HINT,
  lateError,
  type StoredFile,
} from "./storage.ts";

/** They share one deadline, because its timer costs as much as a `stat`. */
const PARALLEL_STATS = 64;

/**
 * A folder, made with mode 0700 by the first backup; files of mode 0600.
 * @param deadline milliseconds for each read, because a mounted share may hang
 */
export function createFolderStorage(folder: string, deadline?: number): BackupStorage {
  const limit = <T>(work: Promise<T>): Promise<T> => {
    if (deadline === undefined) return work;
    const signal = abortAfter(undefined, deadline);
    return interruptible(signal, work).catch((error: unknown) => {
      throw signal.aborted ? lateError(deadline) : error;
    });
  };
  const toPlaceError = (work: string) => (cause: NodeJS.ErrnoException) => {
    throw new CastleError("backup/place", {
      message: `${folder} cannot be ${work}: ${cause.message}`,
      hint: FULL.test(cause.message) ? FULL_HINT : "choose another location: castle backup --to FOLDER",
      cause,
    });
  };
  const ignoreMissing = (error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" ? undefined : toPlaceError("read")(error);
  return {
    description: folder,
    location: { folder },
    list: async (subfolder = "") => {
      const names = (await limit(readdir(join(folder, subfolder)).catch(ignoreMissing))) ?? [];
      const files: StoredFile[] = [];
      const describe = async (name: string) => {
        const found = await stat(join(folder, subfolder, name)).catch(() => undefined);
        if (found?.isFile() !== true) return [];
        return [{ name, bytes: found.size, modified: found.mtimeMs, tag: `${found.ino} ${found.ctimeMs}` }];
      };
      while (names.length > 0)
        files.push(...(await limit(Promise.all(names.splice(0, PARALLEL_STATS).map(describe)))).flat());
      return files;
    },
    read: (name, range) => limit(readContent(join(folder, name), range).catch(ignoreMissing)),
    write: (name, content) => writeFileAtomic(join(folder, name), content).catch(toPlaceError("written")),
    remove: (name) => rm(join(folder, name), { force: true }).catch(toPlaceError("written")),
  };
}

/** `readFile` refuses 2 GiB and more. */
async function readContent(path: string, range: ByteRange | undefined): Promise<Buffer> {
  const stream = (bytes: number) =>
    joinChunks(createReadStream(path, { ...range, highWaterMark: CHUNK_BYTES }), bytes);
  if (range !== undefined) return stream(range.end - range.start + 1);
  return readFile(path).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code !== "ERR_FS_FILE_TOO_LARGE") throw error;
    return stream((await stat(path)).size);
  });
}
