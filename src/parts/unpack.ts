import { readdirSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { join, normalize } from "node:path";
import { promisify } from "node:util";
import { gunzip } from "node:zlib";
import { unzipSync } from "fflate";
import { CastleError } from "../support/errors/castle-error.ts";
import { blobFile, readLayoutImage } from "../clients/registry/layout-image.ts";
import { listTarFiles } from "../clients/registry/tar-files.ts";
import { run } from "../support/run.ts";

const MAX_UNPACKED_BYTES = 1024 ** 3;

/** One regular file of a zip archive, a tar archive, or on macOS a package or a bzip2 file. */
export async function readArchivedFile(archive: string, path: string): Promise<Uint8Array | undefined> {
  if (archive.endsWith(".pkg")) return readPackagedFile(archive, path);
  if (archive.endsWith(".bz2")) {
    await run("bzip2", ["--decompress", "--keep", "--force", archive]);
    return readFile(archive.slice(0, -".bz2".length));
  }
  const bytes = await readFile(archive);
  if (archive.endsWith(".zip")) return unzipSync(bytes, { filter: ({ name }) => name === path })[path];
  const isGzip = bytes[0] === 0x1f && bytes[1] === 0x8b;
  const tar = isGzip ? await promisify(gunzip)(bytes, { maxOutputLength: MAX_UNPACKED_BYTES }) : bytes;
  const files = await listTarFiles(tar, (name) => normalize(name) === path).catch(() => []);
  return files.find(({ isCutShort }) => !isCutShort)?.content;
}

/** Expanding a package installs nothing and runs none of its scripts. */
async function readPackagedFile(archive: string, path: string): Promise<Uint8Array | undefined> {
  const folder = `${archive}.expanded`;
  await rm(folder, { recursive: true, force: true });
  await run("/usr/sbin/pkgutil", ["--expand-full", archive, folder]);
  return readFile(join(folder, "Payload", path)).catch(() => undefined);
}

/** One regular file of the image in an OCI layout. */
export async function readImageFile(layout: string, path: string): Promise<Uint8Array | undefined> {
  const { layers } = await readLayoutImage(layout);
  for (const { digest } of layers.toReversed()) {
    const content = await readArchivedFile(blobFile(layout, digest), path);
    if (content !== undefined) return content;
  }
  return undefined;
}

/** Unpacks an image's layers over each other. */
export async function unpackImage(layout: string, folder: string, signal: AbortSignal): Promise<void> {
  const { layers } = await readLayoutImage(layout);
  for (const { digest } of layers) {
    const args = ["-x", "--no-same-owner", "-p", "-f", blobFile(layout, digest), "-C", folder];
    await run("tar", args, { timeout: 300_000, signal });
    await applyWhiteouts(folder);
  }
}

/** Does not follow links, which lead to files of this machine. */
async function applyWhiteouts(folder: string): Promise<void> {
  const entries = readdirSync(folder, { withFileTypes: true });
  for (const entry of entries) if (entry.isDirectory()) await applyWhiteouts(join(folder, entry.name));
  for (const { name } of entries) {
    if (!name.startsWith(".wh.")) continue;
    const hidden = name.slice(".wh.".length);
    if ([".wh..opq", "", ".", ".."].includes(hidden)) {
      throw new CastleError("image/layout-broken", {
        message: "a layer replaces a whole folder, which castle cannot unpack",
      });
    }
    for (const path of [name, hidden]) await rm(join(folder, path), { recursive: true, force: true });
  }
}
