import type { S3Credentials } from "./s3/signature.ts";

export const FULL_HINT = "If the location is full, castle backup prune frees space";

/** A folder or bucket that stores backups. Names are paths relative to it. */
export interface BackupStorage {
  /** As `--to` names it: a path, or s3://BUCKET/PREFIX. */
  readonly description: string;
  /** For restic, which reads and writes there itself. */
  readonly location: { readonly folder: string } | { readonly s3: S3Location };
  /** Lists the files at the top level or in a subfolder. @throws CastleError backup/place */
  list(subfolder?: string): Promise<readonly StoredFile[]>;
  /**
   * Returns undefined if the file does not exist.
   * @throws CastleError backup/place
   */
  read(name: string): Promise<Buffer | undefined>;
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

export interface StoredFile {
  readonly name: string;
  readonly bytes: number;
}
