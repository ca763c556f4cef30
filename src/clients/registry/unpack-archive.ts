import { once } from "node:events";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { execa } from "execa";
import { formatBytes } from "../../support/format.ts";

export interface UnpackOptions {
  /** An empty folder that only this user can read. */
  readonly folder: string;
  /** Bytes, after decompression. */
  readonly limit: number;
  readonly signal: AbortSignal;
}

/** Unpacks a tar archive that may be compressed with gzip. @throws Error with the reason */
export async function unpackArchive(
  input: NodeJS.ReadableStream,
  { folder, limit, signal }: UnpackOptions,
): Promise<void> {
  await once(input, "readable", { signal });
  const start: unknown = input.read(1);
  if (!(start instanceof Buffer)) throw new Error("it is empty");
  input.unshift(start);
  let size = 0;
  async function* limitSize(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      size += chunk.length;
      if (size > limit) throw new Error(`it is larger than the ${formatBytes(limit)} that are available`);
      yield chunk;
    }
  }
  // With --ignore-zeros tar reads its input to the end.
  const args = ["-xf", "-", "--ignore-zeros", "--no-same-owner", "--no-same-permissions"];
  const tar = execa("tar", args, { cwd: folder, reject: false });
  const decoder = start[0] === 0x1f ? createGunzip() : new PassThrough();
  const [sent] = await Promise.allSettled([pipeline(input, decoder, limitSize, tar.stdin, { signal })]);
  const { failed, stderr } = await tar;
  if (failed && size <= limit && stderr !== "") throw new Error(stderr.split("\n", 1)[0]);
  if (sent.status === "rejected") throw sent.reason;
}
