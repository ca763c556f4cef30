import { formatBytes } from "../../../support/format.ts";
import { diskFullError } from "../../volumes/mover.ts";
import { bindVolume, selectByClaim } from "../../volumes/persistent-volumes.ts";
import { discardIncoming, dropReplaced, reinstateReplaced } from "../../volumes/swap.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import type { Overview } from "../volumes/overview.ts";
import { withWorkloadsStopped } from "../volumes/stop-workloads.ts";
import { createDiskTarget, listOutdated, type RestoreSession } from "./disk-target.ts";
import { placeVolumes, type VolumeRestore } from "./place-volumes.ts";
import { runRestoreSequence } from "./restore-sequence.ts";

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
  await runRestoreSequence(session, {
    targets: [createDiskTarget(session, restore, false)],
    hold: (work) => withWorkloadsStopped(session, { claims: [restore.claim], command }, work),
    stagesFirst: true,
    save,
  });
  await removeLeftovers(session, [restore]);
}

/**
 * A missing volume is put in place when it is complete, so the next run keeps it. Existing data is replaced only after
 * all volumes were read, because the volumes of one application belong together.
 */
export async function restoreAllVolumes(
  session: RestoreSession,
  plan: readonly VolumeRestore[],
): Promise<void> {
  const { api, command, disks, signal } = session;
  const kept = plan.filter(({ action }) => action === "kept");
  const written = plan.filter(({ action }) => action !== "kept");
  const replaced = plan.filter(({ action }) => action === "replaced").map(({ claim }) => claim);
  // A run that was killed between its two renames has left a volume's only data in `replaced`.
  const reinstating = disks.map(async ({ node }) => {
    for (const restore of kept.filter((one) => one.node === node))
      await reinstateReplaced(api, restore, signal);
  });
  // No node may still be working when an error releases the cluster's lock.
  await Promise.allSettled(reinstating);
  await Promise.all(reinstating);
  await runRestoreSequence(session, {
    targets: written.map((restore) => createDiskTarget(session, restore, restore.action === "restored")),
    hold: (work) => withWorkloadsStopped(session, { claims: replaced, command }, work),
  });
  await removeLeftovers(session, written);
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
