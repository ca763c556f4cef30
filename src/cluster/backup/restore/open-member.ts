import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { assertPopulated } from "../volumes/claims/data-sources.ts";
import { type Mounted, mountClaim, readBoundVolume } from "../volumes/claims/mounts.ts";
import { listNestedFolders } from "../volumes/claims/overlap.ts";
import { type Copy, chooseWriter, inspectContent } from "../volumes/claims/volume-content.ts";
import type { RecoveryHold } from "../volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { markWiped } from "../../volumes/wiped-volumes.ts";
import { findDatabase } from "../volumes/selection.ts";
import { createFolder, findDisk } from "./claim-folders.ts";
import type { FillSession, Member } from "./recovery-session.ts";
import { retainInOtherClass } from "./other-class.ts";
import { provideClaim, planNewVolume } from "./provide-claim.ts";

const STUCK_TIMEOUT_MS = 30_000;
/** A CSI driver's answer for a volume that it does not have. While it starts, it may not know the node either. */
const NOT_FOUND = /code = NotFound desc = (?!(?:(?!volume).)*\bnode\b)/i;
/** Ceph RBD's answer, which it gives only after it has opened the pool. */
const IMAGE_NOT_FOUND = /code = Internal desc = error generating volume .*\bimage not found/;

export async function openMember(session: FillSession, given: RecoveryHold): Promise<Member> {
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
