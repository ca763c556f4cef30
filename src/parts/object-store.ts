import { createHash, randomBytes } from "node:crypto";
import { chmod, mkdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { tryCall } from "../support/try-call.ts";
import { writeFileAtomic } from "../support/write-file.ts";
import { lstatSync } from "node:fs";
import { tarStream } from "../clients/registry/tar-stream.ts";
import { treeEntries } from "../clients/registry/tree-entries.ts";
import { tryReadJson } from "../support/json.ts";

const recordShape = z.object({
  name: z.string(),
  version: z.string(),
  key: z.string().regex(/^[0-9a-f]{64}$/),
  digest: z.string().regex(/^[0-9a-f]{64}$/),
  origin: z.enum(["built", "pulled"]),
});

/** What is known of a stored part: recipe `key` → content `digest`. */
export type PartRecord = Readonly<z.infer<typeof recordShape>>;

/** `whole`: as stored; `missing`: never stored, or gone; `broken`: the content has another hash. */
export type ObjectState =
  | { readonly state: "whole"; readonly folder: string; readonly record: PartRecord }
  | { readonly state: "missing" }
  | { readonly state: "broken"; readonly folder: string; readonly record: PartRecord };

/**
 * Content-addressed trees, and records that map recipes to them. An object is renamed into place when it is complete,
 * and its record is written afterward, so the store is consistent after a kill at any point.
 */
export class ObjectStore {
  readonly root: string;

  constructor(root: string) {
    this.root = root;
  }

  /** An empty folder on the store's file system, to make an object in. */
  async stage(): Promise<string> {
    const folder = join(this.root, "staging", randomBytes(8).toString("hex"));
    await mkdir(folder, { recursive: true, mode: 0o755 });
    return folder;
  }

  /** Removes what killed builds left. Only with the store's lock held. */
  async clearStaging(): Promise<void> {
    await rm(join(this.root, "staging"), { recursive: true, force: true });
  }

  /**
   * Moves a staged tree into the store. If the hash is known and the tree has another, nothing is moved and the record
   * returned has the hash found.
   */
  async put(staged: string, part: Omit<PartRecord, "digest">, expected?: string): Promise<PartRecord> {
    // Stages may come from a tar or mkdtemp with another mode; the top folder's is not in the hash.
    await chmod(staged, 0o755);
    const record: PartRecord = { ...part, digest: await treeDigest(staged) };
    if (expected !== undefined && record.digest !== expected) return record;
    const folder = this.#object(record.digest);
    await mkdir(join(this.root, "objects"), { recursive: true });
    await rm(this.#stampFile(record.digest), { force: true });
    await rm(folder, { recursive: true, force: true });
    await rename(staged, folder);
    await writeFileAtomic(this.#stampFile(record.digest), treeStamp(folder), 0o644);
    await writeFileAtomic(this.#recordFile(record.key), `${JSON.stringify(record)}\n`, 0o644);
    return record;
  }

  /** Looks up a recipe. Hashes the content only if `full` is set, or a file's size or time has changed. */
  async lookUp(key: string, { full = false } = {}): Promise<ObjectState> {
    const record = await this.#record(key);
    if (record === undefined) return { state: "missing" };
    const folder = this.#object(record.digest);
    const stamp = tryCall(() => treeStamp(folder));
    if (stamp === undefined) return { state: "missing" };
    const known = await readFile(this.#stampFile(record.digest), "utf8").catch(() => undefined);
    if (!full && stamp === known) return { state: "whole", folder, record };
    if ((await treeDigest(folder)) !== record.digest) return { state: "broken", folder, record };
    if (stamp !== known) await writeFileAtomic(this.#stampFile(record.digest), stamp, 0o644);
    return { state: "whole", folder, record };
  }

  /** The digest of a recipe's output, even if the output was deleted. */
  async digest(key: string): Promise<string | undefined> {
    return (await this.#record(key))?.digest;
  }

  async #record(key: string): Promise<PartRecord | undefined> {
    return recordShape.safeParse(await tryReadJson(this.#recordFile(key))).data;
  }

  #object(digest: string): string {
    return join(this.root, "objects", digest);
  }

  #stampFile(digest: string): string {
    return join(this.root, "objects", `${digest}.stamp`);
  }

  #recordFile(key: string): string {
    return join(this.root, "recipes", `${key}.json`);
  }
}

/** Reads a record of an archive. @throws ZodError */
export function parsePartRecord(text: string): PartRecord {
  return recordShape.parse(JSON.parse(text));
}

/** The hash of a tree's paths, modes, links and contents: that of its deterministic tar. */
async function treeDigest(folder: string): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of tarStream(treeEntries(folder))) hash.update(chunk);
  return hash.digest("hex");
}

/** A value that changes whenever a file in the tree is written. It is cheap to compute and is not a content digest. */
function treeStamp(folder: string): string {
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
