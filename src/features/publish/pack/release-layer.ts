import { createHash, randomBytes } from "node:crypto";
import { open, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "fflate";
import { mediaTypes } from "../../../clients/registry/descriptor.ts";
import type { Layer } from "../../../clients/registry/layer.ts";
import type { TarEntry } from "../../../clients/registry/tar-entry.ts";
import { tarEnd, tarHeader, tarPadding } from "../../../clients/registry/tar-header.ts";

/** Compresses to the same bytes everywhere. Node's zlib differs between versions (nodejs/node#48690). */
export function gzip(content: Uint8Array, level: 0 | 6 = 6): Uint8Array {
  return gzipSync(content, { level, mtime: 0 });
}

/** An entry of a layer, whose content is loaded when needed. */
export interface LayerEntry {
  /** Size of a file's content. */
  readonly entry: TarEntry;
  readonly content?: Uint8Array;
  /** The content as a separate gzip stream, if it exists already. */
  readonly packed?: Uint8Array;
  /** Pictures and similar files do not get smaller. */
  readonly incompressible?: boolean;
}

/** Small files are compressed together up to this size. */
const MIN_MEMBER_BYTES = 256 * 1024;
/** Bytes for one write; other tasks run between two writes. */
const MIN_WRITE_BYTES = 1024 * 1024;

/**
 * Writes a layer as a blob named by its digest. The blob is a sequence of gzip members, which the format allows and
 * tools for lazy pulling use too. So each page is compressed once, for nginx and for the layer.
 */
export async function writeReleaseLayer(blobs: string, entries: Iterable<LayerEntry>): Promise<Layer> {
  const temporary = join(blobs, `.${randomBytes(6).toString("hex")}.tmp`);
  const file = await open(temporary, "wx", 0o644);
  try {
    const writer = new MemberWriter((bytes) => file.write(bytes));
    for (const { entry, content, packed, incompressible } of entries) {
      writer.small(tarHeader(entry));
      if (content === undefined) continue;
      if (packed !== undefined) writer.member(content, packed);
      else if (incompressible === true) writer.member(content, gzip(content, 0));
      else writer.small(content);
      writer.small(tarPadding(content.byteLength));
      await writer.advance();
    }
    writer.small(tarEnd());
    await writer.end();
    await file.close();
    const { digest, diffId, size } = writer.result();
    const path = join(blobs, digest.slice("sha256:".length));
    await rename(temporary, path);
    return { descriptor: { mediaType: mediaTypes.gzipLayer, digest, size }, diffId, file: path };
  } catch (error) {
    await file.close().catch(() => undefined);
    await rm(temporary, { force: true });
    throw error;
  }
}

class MemberWriter {
  readonly #write: (bytes: Uint8Array) => Promise<unknown>;
  readonly #plain = createHash("sha256");
  readonly #packed = createHash("sha256");
  #size = 0;
  #waiting: Uint8Array[] = [];
  #weight = 0;
  #unwritten: Uint8Array[] = [];
  #unwrittenSize = 0;

  constructor(write: (bytes: Uint8Array) => Promise<unknown>) {
    this.#write = write;
  }

  /** Small entries for the next shared gzip member. */
  small(bytes: Uint8Array): void {
    this.#waiting.push(bytes);
    this.#weight += bytes.byteLength;
  }

  member(content: Uint8Array, packed: Uint8Array): void {
    this.#flush();
    this.#add(content, packed);
  }

  /** Called between two entries. */
  async advance(): Promise<void> {
    if (this.#weight >= MIN_MEMBER_BYTES) this.#flush();
    if (this.#unwrittenSize >= MIN_WRITE_BYTES) await this.#drain();
  }

  /** Writes everything that is still in memory. */
  async end(): Promise<void> {
    this.#flush();
    await this.#drain();
  }

  result(): { digest: string; diffId: string; size: number } {
    return {
      digest: `sha256:${this.#packed.digest("hex")}`,
      diffId: `sha256:${this.#plain.digest("hex")}`,
      size: this.#size,
    };
  }

  #flush(): void {
    if (this.#weight === 0) return;
    const bytes = Buffer.concat(this.#waiting);
    this.#waiting = [];
    this.#weight = 0;
    this.#add(bytes, gzip(bytes));
  }

  #add(content: Uint8Array, packed: Uint8Array): void {
    this.#plain.update(content);
    this.#packed.update(packed);
    this.#size += packed.byteLength;
    this.#unwritten.push(packed);
    this.#unwrittenSize += packed.byteLength;
  }

  async #drain(): Promise<void> {
    const bytes = Buffer.concat(this.#unwritten);
    this.#unwritten = [];
    this.#unwrittenSize = 0;
    await this.#write(bytes);
  }
}
