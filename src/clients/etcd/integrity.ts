import { CastleError } from "../../support/errors/castle-error.ts";
import { computeDigest } from "../../support/sha256.ts";

/** etcd appends the database's SHA-256 to what it streams; the database itself is whole pages. */
const HASH_BYTES = 32;
const SECTOR_BYTES = 512;

/**
 * Verifies a snapshot's hash and returns its database. As in etcd, the bytes after the last full sector are the hash
 * (etcdutl, snapshot/v3_snapshot.go).
 * @throws CastleError backup/damaged
 */
export function extractDatabase(snapshot: Buffer, name: string): Buffer {
  const what = `The etcd snapshot of ${name} is damaged`;
  const size = snapshot.byteLength - HASH_BYTES;
  if (size <= 0 || size % SECTOR_BYTES !== 0) {
    throw damagedError(
      `${what}: ${snapshot.byteLength} bytes is not a valid size for a database with its hash`,
    );
  }
  const database = snapshot.subarray(0, size);
  const hash = computeDigest("sha256", database);
  if (!hash.equals(snapshot.subarray(size))) throw damagedError(`${what}: its SHA-256 does not match`);
  return database;
}

export function damagedError(message: string, cause?: unknown): CastleError {
  return new CastleError("backup/damaged", { message, hint: "castle backup list shows the others", cause });
}
