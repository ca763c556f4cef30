import { existsSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { formatBytes } from "../../../support/format.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import type { ClaimRun } from "../volumes/claims/snapshot-claims.ts";
import { runRestic } from "../volumes/restic.ts";
import type { Source } from "./sources.ts";

/**
 * Compares what the volumes have gained since their last snapshots with the free space. If more has changed than that, or
 * if the location does not tell its free space, as with S3, the first read fails instead.
 * @throws CastleError backup/place
 */
export async function assertRoom(run: ClaimRun, sources: readonly Source[]): Promise<void> {
  const { storage } = run.repository;
  const free = await measureFreeBytes(storage);
  const [first] = sources;
  if (first === undefined || free === undefined || sumGrowth(sources, new Map()) <= free) return;
  const needed = sumGrowth(sources, await readStoredSizes(run, first.node));
  if (needed <= free) return;
  throw new CastleError("backup/place", {
    message: `${storage.description} has ${formatBytes(free)} free, but the data needs up to ${formatBytes(needed)}`,
    hint: "free space there, or set backup.to in castle.yaml to a larger location",
  });
}

function sumGrowth(sources: readonly Source[], stored: ReadonlyMap<string, number>): number {
  return sources.reduce(
    (sum, { claim, bytes }) => sum + Math.max(0, bytes - (stored.get(`claim=${claim}`) ?? 0)),
    0,
  );
}

const snapshotsShape = z.array(
  z.object({
    tags: z.array(z.string()).default([]),
    summary: z.object({ total_bytes_processed: z.number() }).optional(),
  }),
);

/** The size of the newest snapshot with each tag. That may be from an interrupted save, which no backup lists. */
async function readStoredSizes({ api, pods, repository, signal }: ClaimRun, node: string) {
  const via = { pod: await pods.provideMover(node) };
  const args = ["snapshots", "--no-lock", "--latest=1"];
  const [listed] = await runRestic(api, { repository, node, via, args, signal });
  return new Map(
    snapshotsShape
      .parse(listed)
      .flatMap(({ tags, summary }) => tags.map((tag) => [tag, summary?.total_bytes_processed ?? 0] as const)),
  );
}

/** Undefined if the location does not tell, as with S3. */
export async function measureFreeBytes({ location }: BackupStorage): Promise<number | undefined> {
  if ("s3" in location) return undefined;
  if ("sftp" in location) return location.sftp.measureFreeBytes();
  let { folder } = location;
  while (!existsSync(folder)) folder = dirname(folder);
  const { bavail, bsize } = await statfs(folder);
  return bavail * bsize;
}
