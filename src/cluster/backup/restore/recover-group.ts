import { groupBy } from "es-toolkit";
import type { SavedClaim } from "../../../formats/backup/contents.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { createBarePods } from "../volumes/bare-pods.ts";
import { warnOfPopulated } from "../volumes/claims/data-sources.ts";
import { nameSaved } from "../volumes/claims/definitions.ts";
import { rankByFolder } from "../volumes/claims/overlap.ts";
import { type RecoveryHold, releaseHolds } from "../volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { isSameClaim } from "../../volumes/names.ts";
import type { VolumeRestore } from "./place-volumes.ts";
import { findDatabase } from "../volumes/selection.ts";
import { stopPods } from "../volumes/stop-workloads.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import type { FillSession, Member, RecoverySession } from "./recovery-session.ts";
import { fillMembers, markClaim } from "./fill-claims.ts";
import { moveVolume } from "./move-volume.ts";
import { recoverDatabase } from "./recover-database.ts";
import { openMember } from "./open-member.ts";

/** The claim's database, or else the claim. */
export function nameOwner(saved: SavedClaim): string {
  return findDatabase(saved.claim.metadata) ?? `claim ${nameSaved(saved)}`;
}

/**
 * Gives claims that belong together their data, and then releases their holds. After an error, the holds stay.
 *
 * For example, media is the folder /srv/media, and photos is /srv/media/photos. media is filled first, around the folder
 * of photos, and the pods of both start only when both are complete.
 */
export async function recoverGroup(
  session: RecoverySession,
  holds: readonly RecoveryHold[],
): Promise<readonly VolumeRestore[]> {
  const claims = holds.map(({ claim }) => claim);
  for (const hold of holds) await withApiRetry(session, () => moveVolume(session, hold));
  // An overwrite of one claim moves folders that the pods of the others may have mounted.
  if (holds.some(({ recovery }) => recovery.overwrites === true))
    await withApiRetry(session, () => stopPods(session, claims));

  const results: VolumeRestore[] = [];
  const group = claims.map(formatClaim);
  const savedNode = holds.find(({ recovery }) => recovery.saved.node !== undefined)?.recovery.saved.node;
  for (const owned of groupByOwner(session, holds))
    await withApiRetry(session, () =>
      fillOwner({ ...session, results, group, node: results[0]?.node ?? savedNode }, owned),
    );

  // Retried by itself: once a hold is released, its pods may write, so the data must not be restored again.
  await withApiRetry(session, () =>
    releaseHolds(session.api, holds, session.signal, () => createBarePods(session, holds)),
  );
  return results;
}

/** One list for each database and each other claim, outer folders first. */
function groupByOwner(
  { bystanders = [] }: RecoverySession,
  holds: readonly RecoveryHold[],
): readonly (readonly RecoveryHold[])[] {
  const outerFirst = holds
    .filter(({ claim }) => !bystanders.includes(formatClaim(claim)))
    .toSorted((one, other) => rankByFolder(one.recovery.saved) - rankByFolder(other.recovery.saved));
  return Object.values(groupBy(outerFirst, ({ recovery }) => nameOwner(recovery.saved)));
}

/** Mounts the claims of one database, or one other claim, and fills those that need it. */
async function fillOwner(session: FillSession, holds: readonly RecoveryHold[]): Promise<void> {
  const opened = await Promise.allSettled(holds.map((hold) => openMember(session, hold)));
  const members = opened.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  const errors = opened.flatMap((one): unknown[] => (one.status === "rejected" ? [one.reason] : []));
  const database = holds[0] && findDatabase(holds[0].recovery.saved.claim.metadata);
  const isGivenUp = holds.some(({ recovery }) => session.isGivenUp(recovery));
  try {
    // An excluded claim is released even if it cannot be mounted. That is the owner's way out of a broken volume.
    if (errors.length > 0 && isGivenUp) errors.forEach(ignoreFailure);
    // A database can do without a replica that cannot be mounted.
    else if (database !== undefined) await recoverDatabase(session, database, { holds, members, errors });
    else if (errors.length > 0) throw errors[0];
    else await fillMembers(session, members);
    for (const member of members) await noteOutcome(session, member);
  } finally {
    for (const { mounted } of members) await mounted.release();
  }
}

async function noteOutcome(
  session: FillSession,
  { claim, hasData, mounted, recovery }: Member,
): Promise<void> {
  const results = session.results.filter((one) => isSameClaim(one.claim, claim));
  const written = results.find(({ action }) => action !== "kept");
  const isCopyUnused = results.length > 0 && written === undefined;
  if (isCopyUnused) warnOfPopulated(session.report, recovery.saved.claim, mounted.volume.metadata.name);
  if (hasData && written === undefined) await markClaim(session, mounted);
}
