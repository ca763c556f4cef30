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
  readonly entry: TarEntry & { readonly content?: Uint8Array };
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
    const [plain, packed] = [createHash("sha256"), createHash("sha256")];
    let [size, written] = [0, 0];
    const unwritten: Uint8Array[] = [];
    for (const [content, member] of toMembers(entries)) {
      plain.update(content);
      packed.update(member);
      unwritten.push(member);
      size += member.byteLength;
      if (size - written < MIN_WRITE_BYTES) continue;
      await file.writeFile(Buffer.concat(unwritten.splice(0)));
      written = size;
    }
    await file.writeFile(Buffer.concat(unwritten));
    await file.close();
    const [digest, diffId] = [`sha256:${packed.digest("hex")}`, `sha256:${plain.digest("hex")}`];
    const path = join(blobs, digest.slice("sha256:".length));
    await rename(temporary, path);
    return { descriptor: { mediaType: mediaTypes.gzipLayer, digest, size }, diffId, file: path };
  } catch (error) {
    await file.close().catch(() => undefined);
    await rm(temporary, { force: true });
    throw error;
  }
}

/** The tar in pieces, each with its gzip member. Headers and small files share one. */
function* toMembers(entries: Iterable<LayerEntry>): Generator<readonly [Uint8Array, Uint8Array]> {
  const shared: Uint8Array[] = [];
  let weight = 0;
  const share = (bytes: Uint8Array) => {
    shared.push(bytes);
    weight += bytes.byteLength;
  };
  const flush = () => {
    const bytes = Buffer.concat(shared.splice(0));
    weight = 0;
    return [bytes, gzip(bytes)] as const;
  };
  for (const { entry, packed, incompressible } of entries) {
    const { content } = entry;
    share(tarHeader(entry));
    if (content === undefined) continue;
    const member = packed ?? (incompressible === true ? gzip(content, 0) : undefined);
    if (member === undefined) share(content);
    else yield* [flush(), [content, member] as const];
    share(tarPadding(content.byteLength));
    if (weight >= MIN_MEMBER_BYTES) yield flush();
  }
  share(tarEnd());
  yield flush();
}
