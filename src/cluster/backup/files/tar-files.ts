const BLOCK_BYTES = 512;
const NAME = 100;
const SIZE = { from: 124, to: 135 } as const;

/** Reads the regular files of a tar archive that castle wrote, to the end of the stream. Long names are not supported. */
export async function readTarFiles(archive: AsyncIterable<Buffer>): Promise<ReadonlyMap<string, Buffer>> {
  const chunks = archive[Symbol.asyncIterator]();
  let rest: Buffer = Buffer.of();
  const take = async (bytes: number): Promise<Buffer> => {
    const taken = Buffer.alloc(bytes);
    for (let at = 0; at < bytes; ) {
      const next = rest.byteLength > 0 ? { done: false, value: rest } : await chunks.next();
      if (next.done === true) throw new RangeError("the archive is cut short");
      const chunk: Buffer = next.value;
      const length = Math.min(chunk.byteLength, bytes - at);
      taken.set(chunk.subarray(0, length), at);
      rest = chunk.subarray(length);
      at += length;
    }
    return taken;
  };
  const files = new Map<string, Buffer>();
  for (let header = await take(BLOCK_BYTES); header[0] !== 0; header = await take(BLOCK_BYTES)) {
    const name = header.toString("utf8", 0, NAME).replace(/\0.*$/s, "");
    const size = Number.parseInt(header.toString("latin1", SIZE.from, SIZE.to), 8);
    files.set(name, (await take(Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES)).subarray(0, size));
  }
  // The checksums of gzip and age are at the end.
  while ((await chunks.next()).done !== true);
  return files;
}
