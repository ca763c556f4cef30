import { createTarDecoder } from "modern-tar";

export interface FileCount {
  readonly files: number;
  readonly bytes: number;
}

/**
 * Counts the regular files of a tar stream, without keeping their contents.
 * @param produce passes each chunk to `write`, which returns the count so far
 */
export async function countTarFiles(
  produce: (write: (chunk: Buffer) => FileCount) => Promise<unknown>,
): Promise<FileCount> {
  const total = { files: 0, bytes: 0 };
  const { readable, writable } = createTarDecoder();
  const writer = writable.getWriter();
  const count = async () => {
    for await (const { header, body } of readable) {
      if (header.type === "file") [total.files, total.bytes] = [total.files + 1, total.bytes + header.size];
      await body.cancel();
    }
  };
  const write = (chunk: Buffer) => {
    // Chunks do not pile up, because counting waits for no I/O. `count` throws the errors of the stream.
    writer.write(chunk).catch(() => undefined);
    return total;
  };
  const produced = produce(write).finally(() => void writer.close().catch(() => undefined));
  // The producer's error comes first, because it explains a broken stream.
  for (const result of await Promise.allSettled([produced, count()]))
    if (result.status === "rejected") throw result.reason;
  return total;
}
