import { ignoreMissingFile } from "../../support/errors/failure.ts";
import { exists } from "../../support/exists.ts";
import { mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { run } from "../../support/run.ts";
import { DISK_FOLDERS } from "./oci-spec.ts";
import { installImages } from "./unpacked-images.ts";

/** Folders that a machine gets empty: on a real disk they are partitions which the installer formats. */
const EMPTY_FOLDERS: ReadonlySet<string> = new Set(["var", "system/state"]);

/** Records which root file system the disk's files came from. Stored next to the folders that the machine sees. */
const NOTE = "root-file-system";

/**
 * Fills an empty disk from the image, once. The disk appears under its name only when it is whole, so a kill in between
 * leaves an empty disk. On a full one, another image replaces its own files, such as the CNI plugins in /opt, and leaves
 * everything else as it is.
 * @param images unpacked images that the node is to find; undefined: it pulls all
 */
export async function fillDisk(disk: string, rootfs: string, images?: string): Promise<void> {
  if (await exists(disk)) {
    const source = await readFile(join(disk, NOTE), "utf8").catch(() => undefined);
    if (source !== rootfs) await copyImage(rootfs, disk);
    return;
  }
  const partial = `${disk}.partial`;
  for (const left of [partial, `${disk}.wiped`]) await rm(left, { recursive: true, force: true });
  await mkdir(partial, { recursive: true, mode: 0o700 });
  await copyImage(rootfs, partial);
  for (const folder of DISK_FOLDERS) await mkdir(join(partial, folder), { recursive: true });
  if (images !== undefined) await installImages(partial, images);
  await rename(partial, disk);
}

async function copyImage(rootfs: string, disk: string): Promise<void> {
  const wanted = DISK_FOLDERS.filter((folder) => !EMPTY_FOLDERS.has(folder));
  const there = await Promise.all(wanted.map((folder) => exists(join(rootfs, folder))));
  const copied = wanted.filter((_, index) => there[index]);
  if (copied.length > 0) {
    const options = ["-a", "--reflink=auto", "--remove-destination", "--parents"];
    await run("cp", [...options, "-t", disk, ...copied], { cwd: rootfs });
  }
  await writeFile(join(disk, NOTE), rootfs);
}

/** Empties a disk. Its path is free immediately, however long the removal takes. */
export async function emptyDisk(disk: string): Promise<void> {
  const wiped = `${disk}.wiped`;
  await rm(wiped, { recursive: true, force: true });
  await rename(disk, wiped).catch(ignoreMissingFile);
  await rm(wiped, { recursive: true, force: true });
}
