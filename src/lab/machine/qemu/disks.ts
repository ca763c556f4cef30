import { stat, truncate } from "node:fs/promises";
import { run } from "../../../support/run.ts";
import { assertDiskFormat, createOnce } from "../data-disk.ts";
import type { VirtualDisk } from "../machine.ts";

const IMPORT_TIMEOUT_MS = 600_000;

/**
 * Creates the disk as a sparse file, empty or from its image, or grows it to its size.
 * @throws CastleError machine/no-image, machine/disk-format
 */
export async function prepareDisk({ file, size, findImage }: VirtualDisk): Promise<void> {
  await createOnce(file, async (partial) => {
    if (findImage === undefined) return;
    const formats = ["-f", "qcow2", "-O", "raw"];
    await run("qemu-img", ["convert", ...formats, findImage(), partial], { timeout: IMPORT_TIMEOUT_MS });
  });
  await assertDiskFormat(file, "qemu");
  if ((await stat(file)).size < size) await truncate(file, size);
}
