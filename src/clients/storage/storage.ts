import type { Duplex } from "node:stream";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { S3Credentials } from "./s3/signature.ts";
import type { SftpAddress } from "./sftp/address.ts";

export const MAKE_ROOM =
  "raise its quota or cap, free space there outside the backups, or expire a bucket's old versions";
/** Any command may show it, and a prune needs some room too. */
export const FULL_HINT = `the location is full: ${MAKE_ROOM}; or keep fewer backups with castle backup prune --keep N`;

/** S3 has no status for it, and restic prints only a server's message, or its code if there is none. */
export const FULL =
  /no space left on device|EDQUOT|quota ?(?:exceeded|is reached)|storage (?:cap|limit|quota)\b|minimum free d|insufficient ?storage/i;

/** A folder or bucket that stores backups. Names are paths relative to it. */
export interface BackupStorage {
  /** As `--to` names it: a path, or an s3:// or sftp:// address. */
  readonly description: string;
  /** For restic, which reads and writes there itself. */
  readonly location:
    | { readonly folder: string }
    | { readonly s3: S3Location }
    | { readonly sftp: SftpLocation };
  /** Lists the files at the top level or in a subfolder. @throws CastleError backup/place */
  list(subfolder?: string): Promise<readonly StoredFile[]>;
  /**
   * Returns undefined if the file does not exist.
   * @throws CastleError backup/place
   */
  read(name: string, range?: ByteRange): Promise<Buffer | undefined>;
  /**
   * Writes atomically.
   * @throws CastleError backup/place
   */
  write(name: string, content: Uint8Array): Promise<void>;
  /** A file that does not exist counts as removed. @throws CastleError backup/place */
  remove(name: string): Promise<void>;
}

export interface S3Location {
  readonly endpoint: string;
  readonly bucket: string;
  /** With a trailing slash, or empty. */
  readonly prefix: string;
  readonly credentials: S3Credentials;
  /** Path of the PEM file with further certificate authorities that this process trusts. */
  readonly authorityFile?: string | undefined;
}

export interface SftpLocation {
  readonly address: SftpAddress;
  /** The Node.js that connects a restic on this machine to `relay`. */
  readonly node: string;
  /** Serves the SFTP requests of one restic on a new connection. @returns a function that closes it */
  relay(restic: Duplex, onFailure: (error: unknown) => unknown): () => void;
  /** Undefined if the server does not tell. */
  measureFreeBytes(): Promise<number | undefined>;
}

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
  /** When it was last written, in milliseconds since 1970. */
  readonly modified?: number | undefined;
  /** Changes with its content. In S3 it is the ETag, which is usually the content's MD5. */
  readonly tag?: string | undefined;
}

/** Both ends are included. `end` may be past the end of the file. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

/** @param deadline milliseconds */
export function lateError(deadline: number): CastleError {
  return new CastleError("backup/place", {
    message: `the backup storage did not respond within ${deadline / 1000} s`,
    hint: "castle backup list waits longer",
  });
}
