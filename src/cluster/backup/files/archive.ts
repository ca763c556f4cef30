import { basename } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import { ReadableStream } from "node:stream/web";
import { createTarDecoder } from "modern-tar";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { tarStream } from "../../../clients/registry/tar-stream.ts";
import { decryptAgeStream, encryptAgeStream } from "../../../clients/secrets/age.ts";
import { joinChunks, splitChunks } from "../../../support/chunks.ts";
import { Secret } from "../../../support/secret.ts";
import { type BackupContents, type Manifest, manifestShape } from "../../../formats/backup/contents.ts";
import { sha256 } from "../../../support/sha256.ts";
import { damagedError } from "../../../clients/etcd/integrity.ts";
import { ARCHIVE_FILES } from "../../../formats/backup/archive.ts";

const ZLIB = { chunkSize: 256 * 1024 };

type Configuration = Pick<BackupContents, "spec" | "files" | "secrets">;
type Entries = readonly (readonly [string, Buffer])[];

export interface BackupDraft {
  readonly manifest: Omit<Manifest, "files">;
  readonly snapshot: Buffer;
  /** Bytes are the result of `sealConfiguration`. */
  readonly configuration: Configuration | Uint8Array;
}

/** @param recipient one or more, separated by spaces */
export function sealBackup(
  { manifest, snapshot, configuration }: BackupDraft,
  recipient: string,
  onFileKey?: (key: Secret) => void,
): Promise<Uint8Array> {
  const contents: Entries = [
    ...(configuration instanceof Uint8Array
      ? [[ARCHIVE_FILES.configuration, Buffer.from(configuration)] as const]
      : packConfiguration(configuration)),
    [ARCHIVE_FILES.snapshot, snapshot],
  ];
  const files = Object.fromEntries(contents.map(([name, content]) => [name, sha256(content)]));
  const whole: Manifest = { ...manifest, files };
  const first = [ARCHIVE_FILES.manifest, Buffer.from(`${JSON.stringify(whole, undefined, 2)}\n`)] as const;
  return seal([first, ...contents], recipient, Math.floor(Date.parse(manifest.taken) / 1000), onFileKey);
}

/** Encrypts spec and secrets in advance, so that the cluster can put them into backups without reading them. */
export function sealConfiguration(configuration: Configuration, recipient: string): Promise<Uint8Array> {
  return seal(packConfiguration(configuration), recipient, 0);
}

async function seal(
  contents: Entries,
  recipient: string,
  modified: number,
  onFileKey?: (key: Secret) => void,
): Promise<Uint8Array> {
  const entries = contents.map(
    ([path, content]) => ({ type: "file", path, mode: 0o600, content, modified }) as const,
  );
  // tar, gzip, and age add a little to data that cannot be compressed.
  const maxBytes = contents.reduce((sum, [, { length }]) => sum + Math.ceil(length * 1.01) + 4096, 0);
  return pipeline(
    async function* () {
      for await (const part of tarStream(entries)) yield* splitChunks(part);
    },
    createGzip(ZLIB),
    (zipped: AsyncIterable<Buffer>) => joinChunks(encryptAgeStream(zipped, recipient, onFileKey), maxBytes),
  );
}

function packConfiguration({ spec, secrets, files }: Configuration): Entries {
  const revealed = Object.fromEntries([...secrets].map(([name, secret]) => [name, secret.reveal()]));
  return [
    [ARCHIVE_FILES.spec, Buffer.from(spec)],
    [ARCHIVE_FILES.secrets, Buffer.from(JSON.stringify(revealed))],
    ...packFiles(files),
  ];
}

function packFiles(files: BackupContents["files"]): Entries {
  if (files.size === 0) return [];
  const entries = [...files].map(([path, bytes], index) => {
    return {
      path,
      bytes,
      name: `files/${index + 1}-${basename(path)
        .replaceAll(/[^\w.-]/g, "_")
        .slice(-80)}`,
    };
  });
  const index = Object.fromEntries(entries.map(({ path, name }) => [path, name]));
  return [
    [ARCHIVE_FILES.index, Buffer.from(`${JSON.stringify(index, undefined, 2)}\n`)],
    ...entries.map(({ name, bytes }) => [name, Buffer.from(bytes)] as const),
  ];
}

/**
 * Decrypts and verifies a backup.
 * @param name used in error messages
 * @throws CastleError backup/damaged, backup/key
 */
export async function openBackup(
  sealed: Uint8Array,
  identity: Secret,
  name: string,
): Promise<BackupContents> {
  const files = await unpack(decrypt(sealed, identity, name), name);
  const manifest = parse(manifestShape, files.get(ARCHIVE_FILES.manifest), name);
  const takeListed = (file: string): Buffer => {
    const content = files.get(file);
    if (content === undefined || sha256(content) !== manifest.files[file]) {
      throw damagedError(`${name} is damaged: ${file} does not match the backup's manifest`);
    }
    return content;
  };
  const inner =
    ARCHIVE_FILES.configuration in manifest.files
      ? await unpack(decrypt(takeListed(ARCHIVE_FILES.configuration), identity, name), name)
      : new Map<string, Buffer>();
  const take = (file: string) => inner.get(file) ?? takeListed(file);
  const takeEntries = (file: string) =>
    Object.entries(parse(z.record(z.string(), z.string()), take(file), name));
  const index =
    ARCHIVE_FILES.index in manifest.files || inner.has(ARCHIVE_FILES.index)
      ? takeEntries(ARCHIVE_FILES.index)
      : [];
  return {
    manifest,
    spec: take(ARCHIVE_FILES.spec).toString("utf8"),
    files: new Map(index.map(([path, file]) => [path, take(file)])),
    secrets: new Map(takeEntries(ARCHIVE_FILES.secrets).map(([key, value]) => [key, new Secret(value)])),
    snapshot: take(ARCHIVE_FILES.snapshot),
  };
}

async function* decrypt(sealed: Uint8Array, identity: Secret, name: string): AsyncGenerator<Uint8Array> {
  try {
    yield* decryptAgeStream(splitChunks(sealed), identity);
  } catch (cause) {
    if (cause instanceof Error && /no identity matched/i.test(cause.message)) {
      throw new CastleError("backup/key", {
        message: `${name} was encrypted for a different age identity`,
        hint: "set CASTLE_AGE_IDENTITY to the identity of the cluster that was backed up; after castle rotate age-identity, an earlier backup also needs the folder NAME.keys next to it",
        cause,
      });
    }
    throw damagedError(`${name} is damaged: it is truncated or was modified`, cause);
  }
}

async function unpack(zipped: AsyncIterable<Uint8Array>, name: string): Promise<ReadonlyMap<string, Buffer>> {
  try {
    return await pipeline(zipped, createGunzip(ZLIB), readTarFiles);
  } catch (cause) {
    if (cause instanceof CastleError) throw cause;
    throw damagedError(`${name} is damaged: the decrypted content is not a castle archive`, cause);
  }
}

function parse<T>(shape: z.ZodType<T>, content: Buffer | undefined, name: string): T {
  try {
    return shape.parse(JSON.parse(content?.toString("utf8") ?? ""));
  } catch {
    // Without the cause: it may quote a secret.
    throw damagedError(`${name} is damaged: its manifest cannot be read; a newer castle may have written it`);
  }
}

/** Reads to the end of the stream, where gzip and age have their checksums. */
async function readTarFiles(archive: AsyncIterable<Buffer>): Promise<ReadonlyMap<string, Buffer>> {
  const files = new Map<string, Buffer>();
  const entries = ReadableStream.from(archive).pipeThrough(createTarDecoder({ strict: true }));
  for await (const { header, body } of entries) files.set(header.name, await joinChunks(body, header.size));
  return files;
}
