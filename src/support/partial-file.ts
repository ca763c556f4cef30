import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { open, rename, rm, stat } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { withQueuedLock } from "./process-lock.ts";

export interface Transfer {
  /** The position of the content's first byte in the file: 0 if the server ignored the range. */
  readonly start: number;
  readonly content: AsyncIterable<Uint8Array>;
}

export interface FileRequest {
  readonly file: string;
  /** Hexadecimal. Without it nothing is resumed, because a mix of two versions would go unnoticed. */
  readonly sha256: string | undefined;
  /** Requests the content from this byte on. */
  readonly request: (offset: number) => Promise<Transfer>;
  readonly mismatchError: (found: string) => Error;
  readonly signal?: AbortSignal | undefined;
}

const LOCK_WAIT = { interval: 100, timeout: 6 * 60 * 60_000 };

/**
 * Receives a file into FILE.partial, continuing what an earlier attempt left, and renames it once it is verified. A
 * second caller, in this process or another, waits for the first and uses its file.
 */
export async function receiveFile(wanted: FileRequest): Promise<void> {
  const { file, sha256, signal } = wanted;
  if (await isComplete(wanted)) return;
  await withQueuedLock({ path: `${file}.lock`, work: "download" }, { ...LOCK_WAIT, signal }, async () => {
    if (await isComplete(wanted)) return;
    await receiveFrom(sha256 === undefined ? 0 : ((await readSize(`${file}.partial`)) ?? 0), wanted);
  });
}

async function receiveFrom(offset: number, wanted: FileRequest): Promise<void> {
  const { file, sha256 } = wanted;
  const partial = `${file}.partial`;
  const { start, content } = await wanted.request(offset);
  const handle = await open(partial, start === 0 ? "w" : "a", 0o644);
  try {
    for await (const chunk of content) await handle.appendFile(chunk);
  } finally {
    await handle.close();
  }
  const found = await hashFile(partial);
  if (sha256 === undefined || found === sha256) return rename(partial, file);
  await rm(partial);
  if (offset === 0) throw wanted.mismatchError(found);
  // The bytes of the earlier attempt may be the wrong ones.
  return receiveFrom(0, wanted);
}

async function isComplete({ file, sha256 }: FileRequest): Promise<boolean> {
  return (await readSize(file)) !== undefined && (sha256 === undefined || (await hashFile(file)) === sha256);
}

async function readSize(file: string): Promise<number | undefined> {
  return (await stat(file).catch(() => undefined))?.size;
}

export async function hashFile(file: string): Promise<string> {
  const hash = createHash("sha256");
  await pipeline(createReadStream(file, { highWaterMark: 1 << 20 }), hash);
  return hash.digest("hex");
}
