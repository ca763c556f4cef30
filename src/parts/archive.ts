import { spawn } from "node:child_process";
import { createWriteStream } from "node:fs";
import { mkdir, readFile, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { Readable, type Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import type { TarEntry } from "../clients/registry/tar-entry.ts";
import { tarStream } from "../clients/registry/tar-stream.ts";
import { treeEntries } from "../clients/registry/tree-entries.ts";
import { CastleError } from "../support/errors/castle-error.ts";
import { run } from "../support/run.ts";
import { parsePartRecord, type PartRecord } from "./object-store.ts";
import type { PartsStore } from "./store.ts";
import { withStoreLock } from "./store-lock.ts";
import { VM_IMAGE_PREFIX } from "./vm-images.ts";

/** Milliseconds for the programs that pack and unpack one to two gigabytes. */
const PACK_TIMEOUT_MS = 600_000;

interface ExportOptions extends ArchiveOptions {
  /** By default what every lab needs. */
  readonly names?: readonly string[];
}

export interface ArchiveOptions {
  readonly signal?: AbortSignal | undefined;
}

/**
 * Writes these parts into one file: `.tar.gz` and `.tgz` by gzip, `.zst` by the program zstd, anything
 * else as plain tar. The file appears whole or not at all.
 * @throws CastleError parts/missing, parts/wrong-hash, command/missing (zstd)
 */
export async function exportParts(
  store: PartsStore,
  file: string,
  { signal, names = store.defaultParts() }: ExportOptions = {},
): Promise<void> {
  const temporary = `${file}.part`;
  const source = Readable.from(tarStream(await archiveEntries(store, names)), { objectMode: false });
  const sink = createWriteStream(temporary, { mode: 0o644 });
  try {
    if (/\.(gz|tgz)$/.test(file)) {
      await pipeline(source, createGzip({ level: 1 }), sink, { signal });
    } else if (file.endsWith(".zst")) {
      await packWithZstd(source, sink, { signal });
    } else {
      await pipeline(source, sink, { signal });
    }
    await rename(temporary, file);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}

async function archiveEntries(store: PartsStore, names: readonly string[]): Promise<TarEntry[]> {
  const entries: TarEntry[] = [{ type: "directory", path: "castle-parts", mode: 0o755 }];
  // Files that images share are stored once, as links from one object into another.
  const folders = new Map<string, string>();
  for (const name of names) {
    await store.resolveOptional(name);
    const found = await store.objects.lookUp(await store.key(name));
    if (found.state !== "whole") continue;
    const { record } = found;
    const content = Buffer.from(`${JSON.stringify(record)}\n`);
    entries.push({ type: "file", path: `castle-parts/${record.key}.json`, mode: 0o644, content });
    folders.set(record.digest, found.folder);
  }
  const inodes = new Map<string, string>();
  for (const [digest, folder] of folders) {
    const prefix = `castle-parts/${digest}`;
    entries.push({ type: "directory", path: prefix, mode: 0o755 });
    entries.push(...treeEntries(folder, prefix, inodes));
  }
  return entries;
}

async function packWithZstd(source: Readable, sink: Writable, { signal }: ArchiveOptions): Promise<void> {
  const zstd = spawn("zstd", ["-q", "-T0", "-3", "-c"], {
    stdio: ["pipe", "pipe", "ignore"],
    timeout: PACK_TIMEOUT_MS,
    signal,
  });
  const ended = new Promise<void>((resolve, reject) => {
    zstd.once("error", (cause) => {
      const message = "zstd is not installed or not on PATH";
      reject(new CastleError("command/missing", { message, hint: "export to FILE.tar.gz instead", cause }));
    });
    zstd.once("close", (code) => {
      if (code === 0) resolve();
      else reject(new CastleError("command/failed", { message: `zstd failed with exit code ${code}` }));
    });
  });
  await Promise.all([
    ended,
    pipeline(source, zstd.stdin, { signal }),
    pipeline(zstd.stdout, sink, { signal }),
  ]);
}

/**
 * Imports an archive's parts into the store, verifying each hash. Skips parts whose pins differ from this castle
 * version's.
 * @returns names of the parts taken in
 * @throws CastleError parts/archive-invalid; what was taken in before the fault stays
 */
export async function importParts(
  store: PartsStore,
  file: string,
  { signal }: ArchiveOptions = {},
): Promise<string[]> {
  return withStoreLock(store.objects.root, async () => {
    await store.objects.clearStaging();
    const staged = await store.objects.stage();
    try {
      await unpack(file, staged, signal);
      return await storeParts(store, file, join(staged, "castle-parts"));
    } finally {
      await rm(staged, { recursive: true, force: true });
    }
  });
}

async function unpack(file: string, folder: string, signal: AbortSignal | undefined): Promise<void> {
  await mkdir(folder, { recursive: true });
  try {
    // Older GNU tar does not find zstd by itself.
    const how = file.endsWith(".zst") ? ["--use-compress-program=zstd"] : [];
    await run("tar", ["-x", ...how, "--no-same-owner", "-p", "-f", file, "-C", folder], {
      timeout: PACK_TIMEOUT_MS,
      signal,
    });
  } catch (cause) {
    throw invalid(file, cause instanceof Error ? cause.message : String(cause), cause);
  }
}

async function storeParts(store: PartsStore, file: string, folder: string): Promise<string[]> {
  const records = await readRecords(file, folder);
  const wanted = await store.knownParts();
  const taken: string[] = [];
  for (const record of records) {
    // Disk images depend on a castle.yaml, so no catalog lists them.
    const name = record.name.startsWith(VM_IMAGE_PREFIX) ? record.name : wanted.get(record.key);
    if (name === undefined) continue;
    if ((await store.objects.lookUp(record.key)).state !== "whole") {
      const { digest, ...part } = record;
      const found = await store.objects.put(join(folder, digest), part, digest).catch((cause: unknown) => {
        throw invalid(file, cause instanceof Error ? cause.message : String(cause), cause);
      });
      if (found.digest !== digest) throw invalid(file, `${name} has the hash ${found.digest}, not ${digest}`);
    }
    taken.push(name);
  }
  if (taken.length === 0) {
    throw invalid(file, "none of its parts matches this version of castle on this machine's platform");
  }
  return taken;
}

async function readRecords(file: string, folder: string): Promise<PartRecord[]> {
  try {
    const names = (await readdir(folder)).filter((name) => name.endsWith(".json")).sort();
    return await Promise.all(
      names.map(async (name) => parsePartRecord(await readFile(join(folder, name), "utf8"))),
    );
  } catch (cause) {
    throw invalid(file, "it does not contain castle's parts", cause);
  }
}

function invalid(file: string, why: string, cause?: unknown): CastleError {
  return new CastleError("parts/archive-invalid", {
    message: `${file} cannot be imported: ${why}`,
    hint: "export it again on the machine that has the parts: castle parts export FILE",
    cause,
  });
}
