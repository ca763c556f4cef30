import { posix } from "node:path";
import { addRemark, describeRestoredConsistency } from "../files/consistency.ts";
import type { HeldVolume } from "../files/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { formatBytes } from "../../../support/format.ts";
import { markRestored } from "../volumes/backup-lock.ts";
import type { Disk } from "../../volumes/inventory.ts";
import { volumePath } from "../../../manifests/platform/storage/layout.ts";
import { diskFullError } from "../../volumes/mover.ts";
import type { Overview } from "../volumes/overview.ts";
import { bindVolume, selectByClaim } from "../../volumes/persistent-volumes.ts";
import type { VolumeRepository } from "../volumes/repository.ts";
import { runRestic } from "../volumes/restic.ts";
import { placeVolumes, type VolumeRestore } from "./place-volumes.ts";
import { buildRestoreArguments } from "./open-repository.ts";
import { type VolumeAccess, withWorkloadsStopped } from "../volumes/stop-workloads.ts";
import {
  discardIncoming,
  dropReplaced,
  prepareIncoming,
  reinstateReplaced,
  swapIncoming,
} from "../../volumes/swap.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { assertRestorePlanned } from "../../infrastructure/effects.ts";

export interface RestoreSession extends VolumeAccess, Pick<CastleRun, "effects"> {
  readonly repository: VolumeRepository;
  /** As they were when the restore was planned. */
  readonly disks: readonly Disk[];
  /** The command that resumes after a kill. */
  readonly command: string;
}

const CLEANUP_TIMEOUT_MS = 15_000;

/** Plans the restore of one volume in a running cluster. @throws CastleError volume/… */
export function planOneRestore(overview: Overview, source: HeldVolume): VolumeRestore {
  const [unreadable] = overview.unreadable;
  const [restore] = overview.disks.length === 0 ? [] : placeVolumes([source], overview, true);
  const disk = overview.disks.find(({ node }) => node === restore?.node);
  if (restore === undefined || disk === undefined)
    throw unreadable?.error ?? new Error("expected a data disk");
  const isBoundThere = selectByClaim(overview.bindings, restore.claim)[0]?.node === disk.node;
  // A disk that cannot be read may hold the claim's data.
  if (unreadable !== undefined && !(isBoundThere && restore.action === "replaced")) throw unreadable.error;
  const leftovers = [...selectByClaim(disk.incoming, restore.claim), ...listOutdated([disk], restore)];
  const free = leftovers.reduce((sum, { bytes = 0 }) => sum + bytes, disk.freeBytes);
  // Holes and hard links take no space.
  const needed = Math.min(source.bytes, source.diskBytes ?? Infinity);
  if (needed > free)
    throw diskFullError(
      disk.node,
      `has ${formatBytes(free)} free, but the backup of ${source.claim} needs ${formatBytes(needed)}`,
    );
  return restore;
}

/** The previous data of a restore that was killed after it had put the new data in place. */
function listOutdated(disks: readonly Disk[], { claim, node }: VolumeRestore) {
  return disks
    .filter((disk) => disk.node === node && selectByClaim(disk.volumes, claim).length > 0)
    .flatMap(({ replaced }) => selectByClaim(replaced, claim));
}

/**
 * The pods keep running until the backup's data is complete on their disk.
 * @param save keeps the data that is replaced
 */
export async function restoreOneVolume(
  session: RestoreSession,
  restore: VolumeRestore,
  save?: () => Promise<void>,
): Promise<void> {
  const { api, command, signal } = session;
  // First, so that a claim that is created meanwhile waits for the data.
  await bindVolume(api, restore, signal);
  await discardOnFailure(session, [restore], async () => {
    await download(session, restore);
    await save?.();
    await withWorkloadsStopped(session, { claims: [restore.claim], command }, () =>
      putInPlace(session, restore),
    );
  });
  await removeLeftovers(session, [restore]);
}

/**
 * Restores on all nodes in parallel. A missing volume is put in place when it is complete, so the next run keeps it.
 * Existing data is replaced only after all volumes were read, because the volumes of one application belong together.
 */
export async function restoreAllVolumes(
  session: RestoreSession,
  plan: readonly VolumeRestore[],
): Promise<void> {
  const { command, disks } = session;
  const replaced = plan.filter(({ action }) => action === "replaced");
  const fillDisk = async (disk: Disk) => {
    const errors: unknown[] = [];
    for (const restore of plan.filter(({ node }) => node === disk.node)) {
      try {
        await fillVolume(session, restore);
      } catch (error) {
        errors.push(error);
        // Damage may be limited to one volume.
        if (!isFailure(error) || error.code !== "backup/damaged") break;
      }
    }
    return errors;
  };
  await withWorkloadsStopped(session, { claims: replaced.map(({ claim }) => claim), command }, () =>
    discardOnFailure(session, plan, async () => {
      const errors = (await Promise.all(disks.map(fillDisk))).flat();
      if (errors.length > 0) throw errors[0];
      for (const restore of replaced) await putInPlace(session, restore);
    }),
  );
  await removeLeftovers(
    session,
    plan.filter(({ action }) => action !== "kept"),
  );
}

async function fillVolume(session: RestoreSession, restore: VolumeRestore): Promise<void> {
  const { api, signal } = session;
  if (restore.action === "kept") return reinstateReplaced(api, restore, signal);
  await download(session, restore);
  if (restore.action === "restored") await putInPlace(session, restore);
}

async function putInPlace({ api, signal }: VolumeAccess, restore: VolumeRestore): Promise<void> {
  await swapIncoming(api, restore, signal);
  await markRestored(api, restore.node, restore.source.snapshot, signal);
}

async function download(session: RestoreSession, restore: VolumeRestore): Promise<void> {
  const { api, disks, report, repository, signal } = session;
  const { claim, node, source, action } = restore;
  assertRestorePlanned(session, { ...source, hasData: action === "replaced" });
  const id = `volume-restore-${source.claim}`;
  const args = buildRestoreArguments(source, posix.dirname(volumePath(claim, "incoming")));
  const onProgress = (done: number, total: number) =>
    report({ type: "progress", id, message: `${formatBytes(done)} of ${formatBytes(total)}` });
  await runStep(report, { id, title: `${source.claim} written to ${node}` }, async () => {
    await prepareIncoming(api, restore, signal);
    for (const folder of listOutdated(disks, restore)) await dropReplaced(api, folder, signal);
    await runRestic(api, { repository, node, args, lock: claim, onProgress, signal }).catch(
      (error: unknown) => {
        throw explainFailure(restore, error);
      },
    );
    return { detail: addRemark(formatBytes(source.bytes), describeRestoredConsistency(source)) };
  });
}

function explainFailure({ node, source }: VolumeRestore, error: unknown): unknown {
  if (!isFailure(error)) return error;
  if (error.code === "command/disk-full")
    return diskFullError(
      node,
      `does not have enough space for the backup of ${source.claim} (${formatBytes(source.bytes)})`,
    );
  if (error.code !== "backup/damaged") return error;
  return new CastleError(error.code, {
    message: `${source.claim} cannot be restored, because ${error.message}`,
    hint: `use another backup: castle volumes restore ${source.claim} --from BACKUP (${error.hint})`,
    cause: error,
  });
}

/** A partial copy may have filled the disk for its other volumes. The next run removes any leftovers. */
async function discardOnFailure(
  { api }: VolumeAccess,
  plan: readonly VolumeRestore[],
  work: () => Promise<void>,
): Promise<void> {
  try {
    await work();
  } catch (error) {
    const signal = AbortSignal.timeout(CLEANUP_TIMEOUT_MS);
    await Promise.allSettled(plan.map((restore) => discardIncoming(api, restore, signal)));
    throw error;
  }
}

async function removeLeftovers(
  { api, disks, signal }: RestoreSession,
  plan: readonly VolumeRestore[],
): Promise<void> {
  for (const restore of plan) {
    if (restore.action === "replaced") await dropReplaced(api, restore, signal);
    for (const { incoming, replaced } of disks.filter(({ node }) => node !== restore.node)) {
      for (const folder of selectByClaim(incoming, restore.claim)) await discardIncoming(api, folder, signal);
      for (const folder of selectByClaim(replaced, restore.claim)) await dropReplaced(api, folder, signal);
    }
  }
}
