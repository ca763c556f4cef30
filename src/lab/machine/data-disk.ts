import { createReadStream } from "node:fs";
import { mkdir, rename, stat, truncate, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { buffer } from "node:stream/consumers";
import { CastleError } from "../../support/errors/castle-error.ts";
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
const EXT4_MAGIC_OFFSET = 1080;
const GPT_OFFSET = 512;
const RELEASE_TIMEOUT_MS = 20_000;
const RESIZE_TIMEOUT_MS = 3_600_000;

/**
 * Creates the image, or grows it to its size. Growing a mounted ext4 needs a capability that not every host has.
 * @throws CastleError machine/disk-in-use, command/…
 */
export async function prepareDataDisk({ file, size }: DiskImage): Promise<void> {
  if (!(await exists(file))) return createOnce(file, (partial) => format(partial, size));
  await assertDiskFormat(file, "container");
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

async function format(file: string, size: number): Promise<void> {
  await truncate(file, size);
  await run("mkfs.ext4", ["-q", "-F", "-m0", `-b${BLOCK_BYTES}`, "-Elazy_journal_init=1", file]);
}

/** The file gets its name only when it is complete, so an existing one is never filled again. */
export async function createOnce(file: string, fill: (partial: string) => Promise<unknown>): Promise<void> {
  if (await exists(file)) return;
  const partial = `${file}.partial`;
  await mkdir(dirname(file), { recursive: true, mode: 0o700 });
  await writeFile(partial, "", { mode: 0o600 });
  await fill(partial);
  await rename(partial, file);
}

/**
 * A container's data disk is one ext4 file system, and Talos partitions that of a virtual machine.
 * @throws CastleError machine/disk-format if the other driver has used the disk
 */
export async function assertDiskFormat(file: string, driver: "container" | "qemu"): Promise<void> {
  const head = await buffer(createReadStream(file, { end: EXT4_MAGIC_OFFSET + 1 }));
  const isPartitioned = head.toString("latin1", GPT_OFFSET, GPT_OFFSET + 8) === "EFI PART";
  const isExt4 = !isPartitioned && head.toString("hex", EXT4_MAGIC_OFFSET) === "53ef";
  if (!(driver === "qemu" ? isExt4 : isPartitioned)) return;
  throw new CastleError("machine/disk-format", {
    message: `The data disk ${file} was formatted for the driver ${isExt4 ? "container" : "qemu"}, and cannot be used with ${driver}`,
    hint: "revert the driver in castle.yaml, and run castle replace NODE, which keeps the data disk; to move the data, use castle volumes move",
  });
}

async function isInUse(file: string): Promise<boolean> {
  return (await run("losetup", ["--associated", file])).stdout !== "";
}
