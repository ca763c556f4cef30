import { createReadStream } from "node:fs";
import { mkdir, rename, stat, truncate, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { buffer } from "node:stream/consumers";
import { CastleError } from "../../errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { poll } from "../../support/poll.ts";
import { run } from "../../support/run.ts";
import type { DiskImage } from "./machine.ts";

/*
 * Talos manages no disks in a container, so the lab formats and mounts the data disk when the machine starts. It is mounted
 * only in the machine's mount namespaces, and the kernel frees its loop device with the last of them, whatever ends
 * the machine.
 */

export const DATA_MOUNT_POINT = "/var/mnt/castle";
/** With discard, deleting files frees space on the host. */
export const DATA_MOUNT_OPTIONS = "loop,discard";

const BLOCK_BYTES = 4096;
/** Where ext4's superblock has the number of blocks. */
const BLOCK_COUNT_RANGE = { start: 1028, end: 1031 };
const RELEASE_TIMEOUT_MS = 20_000;
const RESIZE_TIMEOUT_MS = 3_600_000;

/**
 * Creates the image, or grows it to its size. Growing a mounted ext4 needs a capability that not every host has.
 * @throws CastleError machine/disk-in-use, command/…
 */
export async function prepareDataDisk({ file, size }: DiskImage): Promise<void> {
  if (!(await exists(file))) return createImage({ file, size });
  await poll(async () => ((await isInUse(file)) ? undefined : true), {
    interval: 50,
    timeout: RELEASE_TIMEOUT_MS,
    onTimeout: () =>
      new CastleError("machine/disk-in-use", {
        message: `The data disk ${file} is mounted elsewhere`,
        hint: "stop the machine that uses it: castle lab power off NODE",
      }),
  });
  const blocks = (await buffer(createReadStream(file, BLOCK_COUNT_RANGE))).readUInt32LE();
  if (blocks * BLOCK_BYTES >= size) return;
  if ((await stat(file)).size < size) await truncate(file, size);
  await run("e2fsck", ["-f", "-p", file], { accept: [1], timeout: RESIZE_TIMEOUT_MS });
  await run("resize2fs", [file], { timeout: RESIZE_TIMEOUT_MS });
}

/** The image gets its name only once it is formatted, so an existing one is never formatted again. */
async function createImage({ file, size }: DiskImage): Promise<void> {
  const partial = `${file}.partial`;
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeFile(partial, "", { mode: 0o600 });
  await truncate(partial, size);
  await run("mkfs.ext4", ["-q", "-F", "-m0", `-b${BLOCK_BYTES}`, "-Elazy_journal_init=1", partial]);
  await rename(partial, file);
}

async function isInUse(file: string): Promise<boolean> {
  return (await run("losetup", ["--associated", file])).stdout !== "";
}
