const BLOCK_BYTES = 512;

/** Counts the regular files of a tar stream, without keeping their contents. */
export function createTarCounter() {
  const total = { files: 0, bytes: 0 };
  let pending: Buffer = Buffer.of();
  let skipped = 0;
  /** The size of a file of 8 GiB or more is in a PAX record before its header. */
  let largeSize: number | undefined;
  const write = (chunk: Buffer): void => {
    pending = pending.length === 0 ? chunk : Buffer.concat([pending, chunk]);
    for (;;) {
      [pending, skipped] = [pending.subarray(skipped), Math.max(0, skipped - pending.length)];
      if (pending.length < BLOCK_BYTES) return;
      const type = pending.toString("latin1", 156, 157);
      const size = largeSize ?? (Number.parseInt(pending.toString("latin1", 124, 136), 8) || 0);
      if (type === "x" && pending.length < BLOCK_BYTES + size) return;
      largeSize =
        type === "x" ? findSize(pending.toString("latin1", BLOCK_BYTES, BLOCK_BYTES + size)) : undefined;
      if (type === "0") [total.files, total.bytes] = [total.files + 1, total.bytes + size];
      skipped = (1 + Math.ceil(size / BLOCK_BYTES)) * BLOCK_BYTES;
    }
  };
  return { write, total };
}

/** Each record is "LENGTH KEY=VALUE\n", and a value may contain anything. */
function findSize(records: string): number | undefined {
  const [, length, size] = /^([1-9]\d*) (?:size=(\d+))?/.exec(records) ?? [];
  if (length === undefined) return undefined;
  return size === undefined ? findSize(records.slice(Number(length))) : Number(size);
}
