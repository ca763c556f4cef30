import { z } from "zod";
import type { SavedClaim } from "../../backup/contents.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../errors/failure.ts";
import { Nodes } from "../../kubernetes/model/core.ts";
import { listOf } from "../../kubernetes/model/meta.ts";
import { Pods } from "../../kubernetes/model/pod.ts";
import { find, list } from "../../kubernetes/model/read.ts";
import { matchesAffinity, PersistentVolumeClaims } from "../../kubernetes/model/storage.ts";
import { createObject } from "../../kubernetes/model/write.ts";
import type { Castle } from "../../spec/castle.ts";
import { getAt } from "../../spec/config-tree.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import { markChecked } from "../../volumes/claims/checked-mark.ts";
import { createClaim, dropClaim, nameSaved, renewDefinition } from "../../volumes/claims/definitions.ts";
import { listMounts, type Mounted, mountClaim, readBoundVolume } from "../../volumes/claims/mounts.ts";
import { listNestedFolders, type NestedFolder, rankByFolder } from "../../volumes/claims/overlap.ts";
import { HOST, type TemporaryPods } from "../../volumes/claims/temporary-pods.ts";
import {
  type Content,
  type Copy,
  chooseWriter,
  inspectContent,
} from "../../volumes/claims/volume-content.ts";
import type { VolumeObject } from "../../volumes/foreign.ts";
import { placeRecoveries, type Recovery, type RecoveryHold, releaseHolds } from "../../volumes/holds.ts";
import { DISK_PATH, formatClaim, STORAGE_CLASS } from "../../volumes/layout.ts";
import { runInMover } from "../../volumes/mover.ts";
import { isSameClaim } from "../../volumes/names.ts";
import type { VolumeRestore } from "../../volumes/restore-plan.ts";
import { findDatabase } from "../../volumes/selection.ts";
import { stopPods, type VolumeAccess } from "../../volumes/stop-workloads.ts";
import type { CastleRun, ClaimRecovery } from "../castle-run.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { type FillSession, fillMembers } from "./fill-claims.ts";
import { recoverDatabase } from "./recover-database.ts";

export interface RecoverySession extends VolumeAccess, Pick<CastleRun, "castle" | "effects" | "timeout"> {
  readonly pods: TemporaryPods;
  readonly findCopy: ClaimRecovery["findCopy"];
  /** The user wants its pods to start without the backup's data. */
  readonly isGivenUp: (recovery: Recovery) => boolean;
  /** The claims whose pods only stop, because their folders overlap with a restored one. They are not mounted. */
  readonly bystanders?: readonly string[];
  /** The timeout for a mount begins then. */
  readonly startAfter?: Promise<unknown>;
  /** A claim of these classes has timed out, so the others are not given as long. */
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
    for (const { claim, hasData, mounted } of members) {
      const written = session.results.find((one) => isSameClaim(one.claim, claim) && one.action !== "kept");
      if (hasData || written)
        await markChecked(session.api, mounted, written?.source.snapshot, session.signal);
    }
  } finally {
    for (const { mounted } of members) await mounted.release();
  }
}

async function createBarePods(
  { api, report, signal }: RecoverySession,
  holds: readonly RecoveryHold[],
): Promise<void> {
  for (const pod of holds.flatMap(({ recovery }) => recovery.pods ?? [])) {
    await createObject(api, Pods, pod, signal).catch((error: unknown) => {
      // The hold of its last claim creates it.
      if (!isFailure(error) || error.code !== "kubernetes/rejected") throw error;
      if (!error.message.includes("castle-recovery-")) report({ type: "warning", message: error.message });
    });
  }
}

const STUCK_TIMEOUT_MS = 30_000;
/** A CSI driver's answer for a volume that it does not have. While it starts, it may not know the node either. */
const NOT_FOUND = /code = NotFound desc = (?!(?:(?!volume).)*\bnode\b)/i;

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
      isHopeless: (reason) => recovery.isLost === true && NOT_FOUND.test(reason),
      prepareFolder: (node, path) => createFolder(session, { node, path, disk: findDisk(hold, copy) }),
    });
  } catch (error) {
    if (!isFailure(error) || error.details["reason"] === undefined) throw error;
    const lost = NOT_FOUND.test(error.message) ? await readBoundVolume({ api, signal }, claim) : undefined;
    if (lost !== undefined && copy !== undefined && recovery.replaces === undefined)
      return openMember(session, await planNewVolume(session, hold, lost));
    stuckClasses.add(storageClass);
    throw error;
  }
  const writer = await chooseWriter(session, mounted, copy?.source?.user);
  const nested = await listNestedFolders(api, mounted, signal);
  const found = await inspectContent(session, writer, nested);
  // An unused tablespace of a database has only folders.
  const content =
    findDatabase(recovery.saved.claim.metadata) === undefined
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
  await createClaim(api, saved, signal);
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

/** Without its disk, the folder would look empty, and the disk would later hide the restored data. */
async function createFolder(
  { api, castle, pods, signal }: RecoverySession,
  { node, path, disk }: { readonly node: string; readonly path: string; readonly disk: string | undefined },
): Promise<void> {
  const needed = [DISK_PATH, disk, ...listUserDisks(castle, node)].find(
    (one) => one !== undefined && one !== "/var" && `${path}/`.startsWith(`${one}/`),
  );
  if (needed !== undefined && !(await listMounts(pods, node)).includes(needed))
    throw new CastleError("volume/not-mounted", { message: `${needed} is not mounted on ${node}` });
  const via = { pod: await pods.provideMover(node) };
  await runInMover(api, {
    node,
    via,
    script: '[ -e "$1" ] || mkdir -p -m 0777 "$1"',
    args: [HOST + path],
    signal,
  });
}

/** The mount point that the folder had at the backup. A restore that the user has asked for goes to any disk. */
function findDisk({ claim, recovery }: RecoveryHold, copy: Copy | undefined): string | undefined {
  return recovery.source === undefined && copy?.claim === formatClaim(claim)
    ? copy.source?.mountPoint
    : undefined;
}

/** Where the node's configuration mounts disks. */
function listUserDisks(castle: Castle, name: string): readonly string[] {
  const node = castle.nodes.find((one) => one.name === name);
  return (node === undefined ? [] : listUserPatches(castle, node)).flatMap(({ content }) => {
    const isVolume = /^(?:User|Existing)VolumeConfig$/.test(String(getAt(content, "kind")));
    if (isVolume)
      return getAt(content, "volumeType") === "directory" ? [] : `/var/mnt/${String(getAt(content, "name"))}`;
    const disks = disksShape.safeParse(getAt(content, "machine.disks")).data ?? [];
    return disks.flatMap(({ partitions }) => partitions.map(({ mountpoint }) => mountpoint));
  });
}

const disksShape = z.array(z.object({ partitions: listOf(z.object({ mountpoint: z.string() })) }));
