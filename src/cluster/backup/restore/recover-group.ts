import type { SavedClaim } from "../files/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { matchesAffinity, PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { createBarePods } from "../volumes/bare-pods.ts";
import { markChecked } from "../volumes/claims/checked-mark.ts";
import { assertPopulated, warnOfDroppedSource, warnOfPopulated } from "../volumes/claims/data-sources.ts";
import {
  Claims,
  createClaim,
  dropClaim,
  nameSaved,
  renewDefinition,
  waitsForOtherSource,
} from "../volumes/claims/definitions.ts";
import { type Mounted, mountClaim, readBoundVolume } from "../volumes/claims/mounts.ts";
import { listNestedFolders, type NestedFolder, rankByFolder } from "../volumes/claims/overlap.ts";
import type { TemporaryPods } from "../volumes/claims/temporary-pods.ts";
import { type Content, type Copy, chooseWriter, inspectContent } from "../volumes/claims/volume-content.ts";
import type { VolumeObject } from "../../volumes/foreign.ts";
import { placeRecoveries, type Recovery, type RecoveryHold, releaseHolds } from "../volumes/holds.ts";
import { formatClaim, STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import { isSameClaim } from "../../volumes/names.ts";
import { markWiped } from "../../volumes/wiped-volumes.ts";
import type { VolumeRestore } from "./place-volumes.ts";
import { findDatabase } from "../volumes/selection.ts";
import { stopPods, type VolumeAccess } from "../volumes/stop-workloads.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { createFolder, findDisk } from "./claim-folders.ts";
import { type FillSession, fillMembers } from "./fill-claims.ts";
import { moveVolume } from "./move-volume.ts";
import { fitAccessModes, retainInOtherClass } from "./other-class.ts";
import { recoverDatabase } from "./recover-database.ts";
import type { ClaimRecovery } from "./recovery-run.ts";

export interface RecoverySession extends VolumeAccess, Pick<CastleRun, "castle" | "effects" | "timeout"> {
  readonly pods: TemporaryPods;
  readonly findCopy: ClaimRecovery["findCopy"];
  /** The user wants its pods to start without the backup's data. */
  readonly isGivenUp: (recovery: Recovery) => boolean;
  /** The claims whose pods only stop, because their folders overlap with a restored one. They are not mounted. */
  readonly bystanders?: readonly string[];
  /** The timeout for a mount begins when this settles. */
  readonly startAfter?: Promise<unknown>;
  /** The storage classes in which a mount has timed out. Their other claims get a shorter timeout. */
  readonly stuckClasses: Set<string>;
  /** Called once the pods can no longer start with the data that they had.  */
  readonly onSwap?: () => void;
}

/** A held claim whose volume is mounted. */
export interface Member extends RecoveryHold, Content {
  readonly mounted: Mounted;
  readonly nested: readonly NestedFolder[];
}

/** The claim's database, or else the claim. */
export function nameOwner(saved: SavedClaim): string {
  return findDatabase(saved.claim.metadata) ?? `claim ${nameSaved(saved)}`;
}

/**
 * Recovers claims that belong together, outer folders before those inside them, and then releases their holds. After an
 * error, the holds stay.
 */
export async function recoverGroup(
  session: RecoverySession,
  holds: readonly RecoveryHold[],
): Promise<readonly VolumeRestore[]> {
  const sorted = holds
    .filter(({ claim }) => !session.bystanders?.includes(formatClaim(claim)))
    .toSorted((one, other) => rankByFolder(one.recovery.saved) - rankByFolder(other.recovery.saved));
  const results: VolumeRestore[] = [];
  const group = holds.map(({ claim }) => formatClaim(claim));
  const node = holds.find(({ recovery }) => recovery.saved.node !== undefined)?.recovery.saved.node;
  for (const hold of holds) await withApiRetry(session, () => moveVolume(session, hold));
  // Their folders are about to move.
  if (holds.some(({ recovery }) => recovery.overwrites === true))
    await withApiRetry(session, () =>
      stopPods(
        session,
        holds.map(({ claim }) => claim),
      ),
    );
  for (const owner of new Set(sorted.map(({ recovery }) => nameOwner(recovery.saved)))) {
    const own = sorted.filter(({ recovery }) => nameOwner(recovery.saved) === owner);
    await withApiRetry(session, () =>
      fillGroup({ ...session, results, group, node: results[0]?.node ?? node }, own),
    );
  }
  // Retried separately, because the pods may be writing again.
  await withApiRetry(session, () =>
    releaseHolds(session.api, holds, session.signal, () => createBarePods(session, holds)),
  );
  return results;
}

async function fillGroup(session: FillSession, holds: readonly RecoveryHold[]): Promise<void> {
  const opened = await Promise.allSettled(holds.map((hold) => openMember(session, hold)));
  const members = opened.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  const errors = opened.flatMap((one): unknown[] => (one.status === "rejected" ? [one.reason] : []));
  const database = holds[0] && findDatabase(holds[0].recovery.saved.claim.metadata);
  const isAbandoned = holds.some(({ recovery }) => session.isGivenUp(recovery));
  try {
    if (errors.length > 0 && isAbandoned) errors.forEach(ignoreFailure);
    else if (database !== undefined) await recoverDatabase(session, database, { holds, members, errors });
    else if (errors.length > 0) throw errors[0];
    else await fillMembers(session, members);
    for (const { claim, hasData, mounted, recovery } of members) {
      const results = session.results.filter((one) => isSameClaim(one.claim, claim));
      const written = results.find(({ action }) => action !== "kept");
      if (results.length > 0 && written === undefined)
        warnOfPopulated(session.report, recovery.saved.claim, mounted.volume.metadata.name);
      if (hasData || written) await mark(session, mounted, written?.source.snapshot);
    }
  } finally {
    for (const { mounted } of members) await mounted.release();
  }
}

/** The claim has its data by now, so a webhook that stays down does not keep its pods waiting. */
async function mark(session: RecoverySession, mounted: Mounted, snapshot: string | undefined): Promise<void> {
  const { api, report, signal } = session;
  await withApiRetry(session, () => markChecked(api, mounted, snapshot, signal)).catch((error: unknown) => {
    if (!isFailure(error) || error.details["webhook"] === undefined) throw error;
    const name = formatClaim(mounted.claim);
    report({
      type: "warning",
      message: `${name} has its data, but castle cannot note that on the claim. ${error.message}`,
    });
  });
}

const STUCK_TIMEOUT_MS = 30_000;
/** A CSI driver's answer for a volume that it does not have. While it starts, it may not know the node either. */
const NOT_FOUND = /code = NotFound desc = (?!(?:(?!volume).)*\bnode\b)/i;
/** Ceph RBD's answer, which it gives only after it has opened the pool. */
const IMAGE_NOT_FOUND = /code = Internal desc = error generating volume .*\bimage not found/;

async function openMember(session: FillSession, given: RecoveryHold): Promise<Member> {
  const { api, pods, report, signal, startAfter, stuckClasses, timeout } = session;
  // Data that has survived needs no backup.
  const copy = await session.findCopy(formatClaim(given.claim)).catch(ignoreFailure);
  const hold = await provideClaim(session, given);
  const { claim, recovery } = hold;
  const storageClass = recovery.saved.claim.spec.storageClassName ?? "";
  report({ type: "progress", id: "recover-claims", message: `mounting ${formatClaim(claim)}` });
  let mounted: Mounted;
  try {
    mounted = await mountClaim(pods, {
      claim,
      node: recovery.saved.node ?? copy?.node ?? session.node,
      isWritable: true,
      // The driver's images are pulled first.
      timeout: stuckClasses.has(storageClass) ? STUCK_TIMEOUT_MS : 2 * timeout,
      startAfter,
      isHopeless: (reason) =>
        IMAGE_NOT_FOUND.test(reason) || (recovery.isLost === true && NOT_FOUND.test(reason)),
      prepareFolder: (node, path) => createFolder(session, { node, path, disk: findDisk(hold, copy) }),
    });
  } catch (error) {
    if (!isFailure(error) || error.details["reason"] === undefined) throw error;
    const volume = await readBoundVolume({ api, signal }, claim);
    const isLost = [NOT_FOUND, IMAGE_NOT_FOUND].some((answer) => answer.test(error.message));
    if (volume !== undefined && isLost && copy !== undefined && recovery.replaces === undefined) {
      if (recovery.isLost === true) await markWiped(api, volume, signal);
      return openMember(session, await planNewVolume(session, hold, volume));
    }
    if (volume === undefined) assertPopulated(recovery.saved.claim, error);
    if (!isLost) stuckClasses.add(storageClass);
    throw error;
  }
  await retainInOtherClass(session, recovery, mounted);
  return inspectMember(session, hold, mounted, copy);
}

async function inspectMember(
  session: FillSession,
  hold: RecoveryHold,
  mounted: Mounted,
  copy: Copy | undefined,
): Promise<Member> {
  const { api, signal } = session;
  const writer = await chooseWriter(session, mounted, copy?.source?.user);
  const nested = await listNestedFolders(api, mounted, signal);
  const found = await inspectContent(session, writer, nested);
  // An unused tablespace of a database has only folders.
  const content =
    findDatabase(hold.recovery.saved.claim.metadata) === undefined
      ? found
      : { ...found, hasData: found.hasEntries };
  if (!content.hasData && copy !== undefined) session.onSwap?.();
  return { ...hold, ...content, mounted: writer, nested };
}

/** Creates the claim if it is missing, or again if it needs another volume. */
async function provideClaim(session: RecoverySession, hold: RecoveryHold): Promise<RecoveryHold> {
  const { api, signal } = session;
  const {
    claim,
    recovery: { saved, replaces },
  } = hold;
  const isOutdated = async () => {
    const spec = (await find(api, PersistentVolumeClaims, { ...claim, signal }))?.spec;
    return (
      spec !== undefined &&
      (spec.volumeName === replaces || spec.storageClassName !== saved.claim.spec.storageClassName)
    );
  };
  if (replaces !== undefined && (await isOutdated())) {
    await stopPods(session, [claim]);
    session.onSwap?.();
    await dropClaim(session, claim, true);
  }
  if (await waitsForOtherSource(api, saved, signal)) await dropClaim(session, claim, true);
  await createClaim(api, replaces === undefined ? saved : await fitAccessModes(session, saved), signal);
  const created = await find(api, Claims, { ...claim, signal });
  if (created !== undefined) warnOfDroppedSource(session.report, created);
  if (replaces !== undefined) {
    if (!(await isOutdated())) return hold;
    throw new CastleError("volume/busy", { message: "A finalizer or a controller keeps its former claim" });
  }
  // A node that is switched off has no Node in a new etcd, but may still have the data.
  if (session.castle.nodes.some(({ name }) => name === saved.node)) return hold;
  const volume = await readBoundVolume(session, claim);
  return volume !== undefined && (await isStranded(session, volume))
    ? provideClaim(session, await planNewVolume(session, hold, volume))
    : hold;
}

/** Whether the volume is bound to a node that the cluster no longer has. */
async function isStranded({ api, signal }: RecoverySession, { spec }: VolumeObject): Promise<boolean> {
  if (spec.nodeAffinity === undefined || spec.csi !== undefined || spec.storageClassName === STORAGE_CLASS)
    return false;
  return !(await list(api, Nodes, { signal })).some((node) => matchesAffinity(spec, node));
}

/** The hold has the claim's definition, so a run that is killed after the claim's deletion loses nothing. */
async function planNewVolume(
  { api, signal }: RecoverySession,
  hold: RecoveryHold,
  { metadata }: VolumeObject,
): Promise<RecoveryHold> {
  const recovery = {
    ...hold.recovery,
    saved: renewDefinition(hold.recovery.saved),
    replaces: metadata.name,
    isLost: false,
  };
  await placeRecoveries(api, [recovery], signal);
  return { ...hold, recovery };
}
