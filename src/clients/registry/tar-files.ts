const BLOCK_BYTES = 512;

interface TarFile {
  /** Not checked. */
  readonly path: string;
  readonly content: Buffer;
  /** The archive ends in the middle of this file. */
  readonly isCutShort: boolean;
}

/** The regular files of an uncompressed tar archive. It needs no padding or end mark, which Talos omits. */
export function* listTarFiles(tar: Buffer): Generator<TarFile> {
  let longName: string | undefined;
  for (let start = BLOCK_BYTES; start <= tar.length; start += BLOCK_BYTES) {
    const header = tar.subarray(start - BLOCK_BYTES, start);
    const size = Number.parseInt(readField(header, 124, 136), 8);
    if (!(size >= 0)) return;
    const content = tar.subarray(start, start + size);
    const type = readField(header, 156, 157);
    const prefix = readField(header, 257, 263) === "ustar" ? readField(header, 345, 500) : "";
    const path = longName ?? [prefix, readField(header, 0, 100)].filter(Boolean).join("/");
    if (type === "0" || type === "") yield { path, content, isCutShort: content.length < size };
    if (type === "x") longName = /^\d+ path=(.*)$/m.exec(content.toString())?.[1];
    else longName = type === "L" ? readField(content, 0, size) : undefined;
    start += Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
}

function readField(block: Buffer, start: number, end: number): string {
  return block.toString("utf8", start, end).split("\0", 1).join("");
}
