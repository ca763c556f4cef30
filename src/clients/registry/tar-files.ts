import { unpackTar } from "modern-tar";

export interface TarFile {
  /** Not checked. */
  readonly path: string;
  readonly content: Buffer;
  /** The archive ends in the middle of this file. */
  readonly isCutShort: boolean;
}

/**
 * The regular files of an uncompressed tar archive. It needs no padding or end mark, which Talos omits.
 * @param isWanted saves the memory for the other files
 * @throws if a header is invalid
 */
export async function listTarFiles(
  tar: Uint8Array,
  isWanted = (_path: string) => true,
): Promise<readonly TarFile[]> {
  const entries = await unpackTar(tar, { filter: ({ type, name }) => type === "file" && isWanted(name) });
  return entries.map(({ header, data = new Uint8Array() }) => ({
    path: header.name,
    content: Buffer.from(data.buffer, data.byteOffset, data.length),
    isCutShort: data.length < header.size,
  }));
}
