import { ignoreFailure, isFailure } from "../../../../support/errors/failure.ts";
import { MIB } from "../../../../support/units.ts";
import type { Consistency, HeldVolume } from "../../../../formats/backup/contents.ts";
import { explainMissing } from "../take-snapshot.ts";
import { captureMoment } from "./capture-moment.ts";
import { findDatabases } from "./database-files.ts";
import type { LiveVolume, MomentRun } from "./live-volume.ts";
import { MISMATCH } from "./merge-trees.ts";
import { discardSnapshots, storeCapture } from "./store-capture.ts";
import { WatchedClaim } from "./watched-claim.ts";
import { listWriters } from "./writers.ts";

/** While more than this was written and finished during a read, as by an upload, another read is cheaper than a pause. */
const BACKLOG = { files: 500, bytes: 64 * MIB };
const MAX_READS = 4;

export interface MomentResult {
  readonly held: readonly HeldVolume[];
  /** Why a claim has no snapshot, by NAMESPACE/CLAIM. */
  readonly failures: ReadonlyMap<string, string>;
}

/**
 * Takes snapshots of these volumes as they were at one moment. It reads them while their applications run. If nothing
 * has changed meanwhile, that is all. Otherwise it sets aside what has changed, and replaces that in the snapshots.
 * @param isStopped no pod uses them
 * @throws CastleError backup/… if the repository fails
 */
export async function readMoment(
  run: MomentRun,
  volumes: readonly LiveVolume[],
  isStopped = false,
): Promise<MomentResult> {
  const claims = volumes.map((volume) => new WatchedClaim(run.pods, volume));
  const snapshots = new Map<WatchedClaim, HeldVolume>();
  const failures = new Map<string, string>();
  const read = async (claim: WatchedClaim) => {
    const { isSmb, births } = (await claim.begin()) ?? {};
    if (isSmb === true) await requireNoWriter(run, claim);
    const earlier = snapshots.get(claim);
    try {
      snapshots.set(claim, { ...(await claim.volume.read()), births });
      if (earlier !== undefined) await discardSnapshots(run, [earlier.snapshot]);
    } catch (error) {
      if (earlier === undefined) failures.set(claim.name, explainMissing(error));
      else warn(run, claim, error);
      claim.giveUp("reading it a second time failed");
    }
  };
  try {
    for (let [count, due] = [0, claims]; count < MAX_READS && due.length > 0; count += 1) {
      for (const claim of due) await read(claim);
      await Promise.all(claims.map((claim) => claim.compare()));
      due = claims.filter(hasBacklog);
    }
    if (claims.some(({ comparison }) => comparison?.isSame === false)) {
      await run.inTurn(() => captureMoment(run, claims));
      for (const [claim, base] of snapshots) snapshots.set(claim, await replaceChanges(run, claim, base));
    }
  } finally {
    for (const claim of claims) claim.close();
  }
  const held: HeldVolume[] = [];
  for (const [claim, snapshot] of snapshots)
    held.push({ ...snapshot, consistency: await assess(claim, isStopped) });
  return { held, failures };
}

/** Samba before 4.23 changes the time of a file that stays open only once, so no listing shows the later writes. */
async function requireNoWriter({ api, signal }: MomentRun, claim: WatchedClaim): Promise<void> {
  const writers = await listWriters(api, [], signal).catch(ignoreFailure);
  if (writers?.every(({ claims }) => !claims.includes(claim.name)) !== true)
    claim.giveUp("an SMB share does not show whether its pod writes to an open file");
}

function hasBacklog({ comparison }: WatchedClaim): boolean {
  const { files = 0, bytes = 0 } = comparison?.settled ?? {};
  return files > BACKLOG.files || bytes > BACKLOG.bytes;
}

/** The snapshot that was read first stays if this fails. */
async function replaceChanges(run: MomentRun, claim: WatchedClaim, base: HeldVolume): Promise<HeldVolume> {
  const capture = await claim.request("describe");
  if (capture === undefined) return base;
  try {
    return await storeCapture(run, claim.volume, base, capture);
  } catch (error) {
    if (!isFailure(error)) throw error;
    // If the watcher has ended, it tells why.
    await claim.request("describe");
    if (claim.isWatched && error.message !== MISMATCH) warn(run, claim, error);
    claim.giveUp(error.message === MISMATCH ? MISMATCH : "storing what had changed failed");
    return base;
  } finally {
    claim.close();
  }
}

/** A reason is stored unencrypted, so restic's message, which may name files, is only shown. */
function warn({ report }: MomentRun, { name }: WatchedClaim, error: unknown): void {
  report({ type: "warning", message: `${name}: ${explainMissing(error)}` });
}

/** Undefined if only the stop of its pods vouches for it, which is not enough for a share that other machines can write to. */
async function assess(
  { volume, reason, pausedMs, lacksWatcher }: WatchedClaim,
  isStopped: boolean,
): Promise<Consistency | undefined> {
  if (lacksWatcher && isStopped && !volume.isShare) return undefined;
  if (reason === undefined) return { pointInTime: true, pausedMs };
  return { pointInTime: false, pausedMs, reason, databases: await findDatabases(volume) };
}
