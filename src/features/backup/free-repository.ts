import { hostname } from "node:os";
import { FULL, MAKE_ROOM } from "../../clients/storage/storage.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { getAt } from "../../spec/config-tree.ts";
import { parseJson } from "../../support/json.ts";
import { quoteForShell } from "../../support/quote.ts";
import type { Secret } from "../../support/secret.ts";
import { removeSnapshot, type VolumeRepository } from "../../cluster/backup/volumes/repository.ts";
import { findUnusedSnapshots, removeLeftovers } from "../../cluster/backup/volumes/repository-upkeep.ts";
import { readWriters, retryLocked, type Writer } from "../../cluster/backup/volumes/restic-locks.ts";
import { type LocalRestic, runLocalRestic } from "../../cluster/backup/verify/verify-volumes.ts";
import { measureFreeBytes } from "../../cluster/backup/save/room.ts";

interface FreeRun extends LocalRestic, Writer {
  readonly repository: VolumeRepository;
  readonly identity: Secret | undefined;
  readonly now: () => Date;
  /** The owner agrees that restic deletes the index before it writes the new one, if there is no room for both. */
  readonly yes: boolean;
}

/**
 * Deletes the unused snapshots and their data with this machine's restic. Each step makes room for the next.
 * @param expired as in `findUnusedSnapshots`
 * @returns the number of deleted snapshots
 * @throws CastleError backup/…, lifecycle/needs-yes
 */
export async function freeRepository(run: FreeRun, expired: readonly string[]): Promise<number> {
  const { repository, report, now } = run;
  const { storage } = repository;
  const step = { id: "prune-volumes", title: "Unused volume data deleted" };
  const result = await runStep(report, step, async () => {
    const list = () => runLocalRestic(run, undefined, ["snapshots", "--no-lock"]);
    const unused = await findUnusedSnapshots({ ...run, list, expired, holdsBackupLock: false, now: now() });
    // `restic forget` would first need room for its lock.
    for (const id of unused) await removeSnapshot(repository, id);
    if (!("s3" in storage.location)) {
      const { isRunning, isOtherRunning } = await readWriters(run);
      if (!isRunning && !isOtherRunning) await removeLeftovers(repository);
    }
    await deleteUnusedPacks(run, storage.description);
    await repack(run, storage.description);
    return { count: unused.length, detail: `${unused.length} snapshots` };
  });
  return result.count;
}

function prune(run: FreeRun, ...flags: readonly string[]) {
  return retryPrune(run, ["prune", "--quiet", ...flags]);
}

function retryPrune(run: FreeRun, args: readonly string[], onStdout?: (chunk: Buffer) => void) {
  const hasEnded = async () => !(await readWriters(run)).isRunning;
  const unlock = async (skipped: ReadonlySet<string>) =>
    skipped.has(hostname()) || runLocalRestic(run, undefined, ["unlock"]).catch(ignoreFailure);
  return retryLocked(run, { hasEnded, unlock }, () => runLocalRestic(run, undefined, args, onStdout));
}

const lacksRoom = (error: unknown): error is CastleError => isFailure(error) && FULL.test(error.message);
const NO_ROOM_HINT = `${MAKE_ROOM}, or keep fewer backups with --keep N; then run the command again`;

async function deleteUnusedPacks(run: FreeRun, place: string): Promise<void> {
  await prune(run, "--max-repack-size=0").catch((error: unknown) => {
    if (!lacksRoom(error)) throw error;
    // A bucket may keep old versions, so deleting its index might free nothing.
    if (error.message.includes("<index/") && !("s3" in run.repository.storage.location))
      return replaceIndex(run, place);
    throw new CastleError("backup/place", {
      message: `${place} has too little room to delete unused data: ${error.message}`,
      hint: NO_ROOM_HINT,
      cause: error,
    });
  });
}

/** castle cannot tell in advance whether deleting frees space. It does not if a NAS keeps snapshots of the folder. */
async function replaceIndex(run: FreeRun, folder: string): Promise<void> {
  const risk = "No volume can be restored until the index is written again";
  if (!run.yes) {
    throw new CastleError("lifecycle/needs-yes", {
      message: `${folder} has no room for a second index, so restic would have to delete the index first. ${risk}, which fails if snapshots or a recycle bin keep deleted files there`,
      hint: "free some space there outside the backups, and run the command again; or, if nothing keeps deleted files, add --yes",
    });
  }
  const repair = `castle volumes restic --from ${quoteForShell(folder)} -- repair index`;
  run.report({
    type: "warning",
    message: `${folder} has no room for a second index, so restic deletes the index first and then writes it again`,
    hint: `if this is interrupted, run: ${repair}`,
  });
  let config = "";
  await runLocalRestic(run, undefined, ["cat", "config", "--no-lock"], (chunk) => (config += String(chunk)));
  const id = String(getAt(parseJson(config), "id"));
  await prune(run, `--unsafe-recover-no-free-space=${id}`).catch((error: unknown) => {
    if (!lacksRoom(error) || !error.message.includes("<index/")) throw error;
    throw new CastleError("backup/place", {
      message: `restic has deleted the index in ${folder}, and found no room for the new one. ${risk}, but no data is lost`,
      hint: `free some space there, for example in its snapshots or recycle bin, then run: ${repair}`,
      cause: error,
    });
  });
}

/** restic tolerates this much unused data. */
const MAX_UNUSED_PERCENT = 5;
/** restic prints this before it starts, and without a percentage if nothing remains. */
const FORECAST = /unused size after prune: (.+) \((?:([\d.]+)%)?/;

/** The rest of a partly used pack is copied before the pack is deleted, so each pass makes room for a larger one. */
async function repack(run: FreeRun, folder: string): Promise<void> {
  const warn = (place: string, data: string, hint = NO_ROOM_HINT) =>
    run.report({
      type: "warning",
      message: `${place} has too little room for restic to delete ${data} that is mixed with data in use`,
      hint,
    });
  for (let before = Infinity; ; ) {
    const free = await measureFreeBytes(run.repository.storage);
    const args = ["prune", ...(free === undefined ? [] : [`--max-repack-size=${Math.floor(free / 2)}`])];
    let output = "";
    try {
      await retryPrune(run, args, (chunk) => (output += String(chunk)));
    } catch (error) {
      if (!lacksRoom(error)) throw error;
      // Deletes the packs that the failed pass has written.
      await prune(run, "--max-repack-size=0").catch(ignoreFailure);
      return error.code === "command/disk-full"
        ? warn(
            "The temporary folder",
            "unused data",
            "set TMPDIR to a folder with more space, then run the command again",
          )
        : warn(folder, "unused data");
    }
    const [, size, percent = "0"] = FORECAST.exec(output) ?? [];
    if (Number(percent) <= MAX_UNUSED_PERCENT) return;
    if (Number(percent) >= before) return warn(folder, `${size} of data`);
    before = Number(percent);
  }
}
