import { existsSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { formatBytes } from "../../../support/format.ts";
import type { BackupStorage } from "../files/storage/storage.ts";
import { type ClaimRun, findEarlier } from "../volumes/claims/snapshot-claims.ts";
import type { Source } from "./sources.ts";

/**
 * Compares what the volumes have gained since their last backups with the free space. If more has changed than that, or
 * if the location does not tell its free space, as with S3, the first read fails instead.
 * @throws CastleError backup/place
 */
export async function assertRoom(run: ClaimRun, sources: readonly Source[]): Promise<void> {
  const { storage } = run.repository;
  const needed = sources.reduce(
    (sum, { claim, bytes }) => sum + Math.max(0, bytes - (findEarlier(run, claim)?.bytes ?? 0)),
    0,
  );
  const free = await measureFreeBytes(storage);
  if (free === undefined || needed <= free) return;
  throw new CastleError("backup/place", {
    message: `${storage.description} has ${formatBytes(free)} free, but the data needs up to ${formatBytes(needed)}`,
    hint: "free space there, or set backup.to in castle.yaml to a larger location",
  });
}

async function measureFreeBytes({ location }: BackupStorage): Promise<number | undefined> {
  if ("s3" in location) return undefined;
  if ("sftp" in location) return location.sftp.measureFreeBytes();
  let { folder } = location;
  while (!existsSync(folder)) folder = dirname(folder);
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}
