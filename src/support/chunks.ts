/* Node.js hashes, reads, and sends less than 2 GiB in one call, so larger contents go in chunks. */

export const CHUNK_BYTES = 1024 ** 2;

/** Views of the content, not copies. */
export function* splitChunks(content: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < content.byteLength; at += CHUNK_BYTES) yield content.subarray(at, at + CHUNK_BYTES);
}

/**
 * Unlike `Buffer.concat`, it does not hold the content twice, unless that is larger than expected.
 * @param expectedBytes may be generous, because the part that stays unwritten takes no memory
 */
export async function joinChunks(chunks: AsyncIterable<Uint8Array>, expectedBytes: number): Promise<Buffer> {
  const buffer = Buffer.alloc(expectedBytes);
  const overflow: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of chunks) {
    if (overflow.length > 0 || length + chunk.byteLength > expectedBytes) {
      overflow.push(chunk);
      continue;
    }
    buffer.set(chunk, length);
    length += chunk.byteLength;
  }
  const filled = buffer.subarray(0, length);
  return overflow.length === 0 ? filled : Buffer.concat([filled, ...overflow]);
}
