import { memoize } from "../../support/memoize.ts";
import { computeDigest } from "../../support/sha256.ts";
import type { BackupStorage, StoredFile } from "./storage.ts";

type Reads = Map<string, Promise<Buffer | undefined>>;

const readsByStorage = new WeakMap<BackupStorage, Reads>();

/**
 * Reads a small file that a listing of the top level has just returned. That takes no request if the file is unchanged
 * since it was last read, or if its tag is the MD5 of another file that was read.
 */
export async function readListed(storage: BackupStorage, file: StoredFile): Promise<Buffer | undefined> {
  const { name, bytes, modified, tag } = file;
  if (tag === undefined) return storage.read(name);
  const reads = memoize(readsByStorage, storage, (): Reads => new Map());
  const readOnce = (key: string, read: () => Promise<Buffer | undefined>) =>
    memoize(reads, key, read).catch((error: unknown) => {
      reads.delete(key);
      throw error;
    });
  const readOwn = () => readOnce(`${name} ${bytes} ${modified} ${tag}`, () => storage.read(name));
  const twin = await readOnce(tag, readOwn);
  return twin !== undefined && computeDigest("md5", twin).toString("hex") === tag ? twin : readOwn();
}

/** Repeats no request, for a command that looks at the storage once and changes nothing. */
export function cacheReads(storage: BackupStorage): BackupStorage {
  const lists = new Map<string | undefined, Promise<readonly StoredFile[]>>();
  const reads: Reads = new Map();
  return {
    ...storage,
    list: (subfolder) => memoize(lists, subfolder, () => storage.list(subfolder)),
    read: (name, range) =>
      range === undefined ? memoize(reads, name, () => storage.read(name)) : storage.read(name, range),
  };
}
