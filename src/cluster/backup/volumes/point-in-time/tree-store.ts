/*
 * Reads and writes the trees of a restic repository, because restic has no command that combines snapshots. It only adds
 * files, in restic's own order: pack, index, snapshot. Source: restic's references, "Pack Format" to "Snapshots".
 */
import { decompress } from "fzstd";
import { z } from "zod";
import { ignoreCode } from "../../../../support/errors/failure.ts";
import { parseJson } from "../../../../support/json.ts";
import { sha256 } from "../../../../support/sha256.ts";
import { tryCall } from "../../../../support/try-call.ts";
import { storeVerified } from "../../files/stored-backups.ts";
import { damagedRepositoryError, readKeyFiles, type VolumeRepository, wrongKeyError } from "../repository.ts";
import { decrypt, encrypt, type MasterKey } from "../restic-crypto.ts";
import { repositoryFolder } from "../../../../formats/backup/repository.ts";

const blobShape = z.object({
  id: z.string(),
  type: z.string(),
  offset: z.int(),
  length: z.int(),
  uncompressed_length: z.int().optional(),
});
const indexShape = z.object({ packs: z.array(z.object({ id: z.string(), blobs: z.array(blobShape) })) });
const snapshotShape = z.looseObject({
  tree: z.string(),
  paths: z.array(z.string()),
  summary: z.looseObject({}).optional(),
});

export type Snapshot = z.infer<typeof snapshotShape>;

interface PackedBlob extends z.infer<typeof blobShape> {
  readonly pack: string;
}

/** The first byte of a compressed index or snapshot. */
const COMPRESSED = 2;
const TREE_BLOB = 1;

export class TreeStore {
  readonly #repository: VolumeRepository;
  readonly #key: MasterKey;
  readonly #trees = new Map<string, PackedBlob>();
  readonly #readIndexes = new Set<string>();

  private constructor(repository: VolumeRepository, key: MasterKey) {
    this.#repository = repository;
    this.#key = key;
  }

  /** @throws CastleError backup/key, backup/place */
  static async open(repository: VolumeRepository): Promise<TreeStore> {
    for (const { open } of await readKeyFiles(repository)) {
      const key = open(repository.key);
      if (key !== undefined) return new TreeStore(repository, key);
    }
    throw wrongKeyError(repository);
  }

  async readSnapshot(id: string): Promise<Snapshot> {
    return snapshotShape.parse(await this.#readUnpacked("snapshots", id));
  }

  /** @returns its JSON @throws CastleError backup/damaged, backup/place */
  async readTree(id: string): Promise<string> {
    return (await this.#readBlob(id).catch(ignoreCode("backup/damaged"))) ?? this.#readAfterPrune(id);
  }

  /** A prune moves trees to other packs, and replaces the indexes. */
  #readAfterPrune(id: string): Promise<string> {
    this.#trees.delete(id);
    this.#readIndexes.clear();
    return this.#readBlob(id);
  }

  async #readBlob(id: string): Promise<string> {
    const { pack, offset, length, uncompressed_length: size } = await this.#locate(id);
    const range = { start: offset, end: offset + length - 1 };
    const sealed = await this.#repository.storage.read(this.#name("data", pack), range);
    const stored = sealed?.length === length ? decrypt(this.#key.encrypt, sealed) : undefined;
    const plain = stored && (size === undefined ? stored : tryDecompress(stored));
    if (plain === undefined || sha256(plain) !== id) throw this.#damagedError("pack", pack);
    return plain.toString("utf8");
  }

  /** @param trees the JSON of those that the repository may lack @returns the snapshot's ID */
  async writeSnapshot(snapshot: Snapshot, trees: readonly string[]): Promise<string> {
    let end = 0;
    const blobs = [...new Set(trees)].map((tree) => {
      const sealed = encrypt(this.#key, Buffer.from(tree));
      const entry = { id: sha256(tree), type: "tree", offset: end, length: sealed.length };
      end += sealed.length;
      return { sealed, entry };
    });
    const listing = blobs.flatMap(({ entry }) => [
      Buffer.of(TREE_BLOB),
      toUint32(entry.length),
      Buffer.from(entry.id, "hex"),
    ]);
    const header = encrypt(this.#key, Buffer.concat(listing));
    const pack = Buffer.concat([...blobs.map(({ sealed }) => sealed), header, toUint32(header.length)]);
    const packs = [{ id: await this.#write("data", pack), blobs: blobs.map(({ entry }) => entry) }];
    const seal = (value: object) => encrypt(this.#key, Buffer.from(JSON.stringify(value)));
    await this.#write("index", seal({ packs }));
    return this.#write("snapshots", seal(snapshot));
  }

  /** Reads the newest indexes first, because they usually have the trees that have changed. */
  async #locate(id: string): Promise<PackedBlob> {
    const { storage, castle } = this.#repository;
    const files = this.#trees.has(id) ? [] : await storage.list(`${repositoryFolder(castle)}/index`);
    for (const { name } of files.toSorted((one, other) => (other.modified ?? 0) - (one.modified ?? 0))) {
      if (this.#trees.has(id)) break;
      if (this.#readIndexes.has(name) || !/^[\da-f]{64}$/.test(name)) continue;
      for (const pack of indexShape.parse(await this.#readUnpacked("index", name)).packs)
        for (const blob of pack.blobs)
          if (blob.type === "tree") this.#trees.set(blob.id, { ...blob, pack: pack.id });
      this.#readIndexes.add(name);
    }
    const found = this.#trees.get(id);
    if (found === undefined) throw this.#damagedError("tree", id);
    return found;
  }

  async #readUnpacked(folder: "index" | "snapshots", id: string): Promise<unknown> {
    const file = await this.#repository.storage.read(this.#name(folder, id));
    if (file === undefined || sha256(file) !== id) throw this.#damagedError(`the file ${folder}`, id);
    const plain = decrypt(this.#key.encrypt, file);
    return parseJson(String(plain[0] === COMPRESSED ? tryDecompress(plain.subarray(1)) : plain));
  }

  async #write(folder: string, content: Buffer): Promise<string> {
    const id = sha256(content);
    await storeVerified(this.#repository.storage, this.#name(folder, id), content);
    return id;
  }

  #name(folder: string, id: string): string {
    return `${repositoryFolder(this.#repository.castle)}/${folder}/${folder === "data" ? `${id.slice(0, 2)}/` : ""}${id}`;
  }

  #damagedError(kind: string, id: string): Error {
    return damagedRepositoryError(this.#repository, `${kind} ${id.slice(0, 8)} is missing or was changed`);
  }
}

function tryDecompress(compressed: Buffer): Buffer | undefined {
  return tryCall(() => Buffer.from(decompress(compressed)));
}

function toUint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}
