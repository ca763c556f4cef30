/** Bytes for one call of Git, because all files together may not fit into memory. */
const BATCH_BYTES = 32 * 1024 ** 2;

/**
 * Reads the content of files in their order, exactly as Git stores it.
 * @param runGit runs Git in the repository, and returns its output
 * @returns each file with its content, which is undefined if the repository lacks it
 */
export async function* readBlobs<T extends { readonly id: string; readonly size: number }>(
  files: readonly T[],
  runGit: (args: readonly string[], input: string) => Promise<Buffer>,
): AsyncGenerator<readonly [T, Buffer | undefined]> {
  let batch: T[] = [];
  let bytes = 0;
  for (const [index, file] of files.entries()) {
    batch.push(file);
    bytes += file.size;
    if (bytes < BATCH_BYTES && index < files.length - 1) continue;
    const input = batch.map(({ id }) => `${id}\n`).join("");
    const contents = parseContents(await runGit(["cat-file", "--batch", "--buffer"], input));
    for (const one of batch) yield [one, contents.get(one.id)];
    batch = [];
    bytes = 0;
  }
}

/** Parses the output of `git cat-file --batch`: a line "ID TYPE SIZE", the content, a line feed; or "ID missing". */
export function parseContents(output: Buffer): ReadonlyMap<string, Buffer> {
  const found = new Map<string, Buffer>();
  for (let at = 0; at < output.length; ) {
    const end = output.indexOf(0x0a, at);
    const [id = "", , size] = output.toString("utf8", at, end).split(" ");
    at = end + 1;
    if (size === undefined) continue;
    found.set(id, output.subarray(at, at + Number(size)));
    at += Number(size) + 1;
  }
  return found;
}
