import pMap from "p-map";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { readBoundVolume } from "../volumes/claims/mounts.ts";
import { TemporaryPods } from "../volumes/claims/temporary-pods.ts";
import { listRecoveries, type RecoveryHold, releaseHolds } from "../volumes/holds.ts";
import { type Claim, formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { isSameClaim, resolveClaim } from "../../volumes/names.ts";
import { findVolume, listVolumes, type Overview, type Volume } from "../volumes/overview.ts";
import type { VolumeAccess } from "../volumes/stop-workloads.ts";
import { discardIncoming, reinstateReplaced } from "../../volumes/swap.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { abandonRestore, groupHolds } from "./recover-claims.ts";
import { recoverGroup } from "./recover-group.ts";

export interface Cancellation {
  readonly claim: Claim;
  /** Those of the claim, and of the claims that are restored with it. */
  readonly holds: readonly RecoveryHold[];
  /** On a data disk, if a restore has left something there. */
  readonly folder: Volume | undefined;
  /** The interrupted command had reached its last step, so the volume may have the backup's data. */
  readonly isLate: boolean;
}

/** @throws CastleError volume/not-restored if the claim has no data to keep, and as `resolveClaim` */
export async function planCancellation(
  access: VolumeAccess,
  overview: Overview,
  name: string,
): Promise<Cancellation> {
  const others = (overview.otherClaims ?? []).map(({ metadata }) => metadata);
  const { namespace, name: short } = resolveClaim(name, [
    ...listVolumes(overview).map((one) => one.claim),
    ...others,
  ]);
  const claim = { namespace, name: short };
  const groups = groupHolds(await listRecoveries(access.api, access.signal));
  const holds = groups.find((group) => group.some((hold) => isSameClaim(hold.claim, claim))) ?? [];
  if (holds.length > 0) {
    await assertCancelable(access, claim, holds);
    return {
      claim,
      holds,
      folder: undefined,
      isLate: holds.some(({ recovery }) => recovery.isSwapping === true),
    };
  }
  const volume = listVolumes(overview).some((one) => isSameClaim(one.claim, claim))
    ? findVolume(overview, formatClaim(claim))
    : undefined;
  const isRestoring = volume?.hold?.command.includes(" restore ") ?? (volume?.incoming.length ?? 0) > 0;
  const folder = isRestoring ? volume : undefined;
  return {
    claim,
    holds,
    folder,
    isLate: folder !== undefined && folder.volumes.length > 0 && folder.incoming.length === 0,
  };
}

async function assertCancelable(
  access: VolumeAccess,
  claim: Claim,
  holds: readonly RecoveryHold[],
): Promise<void> {
  if (holds.every(({ recovery }) => recovery.overwrites !== true))
    throw new CastleError("volume/not-restored", {
      message: `${formatClaim(claim)} is not being overwritten: it gets the backup's data only if its volume is empty`,
      hint: "run castle up. To go on without the backup's data, add the claim to backup.volumes.exclude first",
    });
  for (const hold of holds) {
    const left = await findLeftVolume(access, hold);
    if (left === undefined) continue;
    throw new CastleError("volume/not-restored", {
      message: `${formatClaim(hold.claim)} has already left its former PersistentVolume ${left}, which castle does not delete`,
      hint: "castle up --yes finishes the restore to the new volume",
    });
  }
}

/** The former PersistentVolume of a claim that was moving to another class, unless the claim still has it. */
export async function findLeftVolume(
  access: Omit<VolumeAccess, "report">,
  { claim, recovery: { replaces } }: RecoveryHold,
): Promise<string | undefined> {
  if (!replaces) return undefined;
  return (await readBoundVolume(access, claim))?.metadata.name === replaces ? undefined : replaces;
}

/** Removes what an interrupted restore has written, and lets the pods start with the data that they had. */
export async function cancelRestore(
  access: VolumeAccess,
  run: CastleRun,
  { holds, folder }: Cancellation,
): Promise<void> {
  const { api, signal } = access;
  if (folder !== undefined) {
    const [replaced, other] = folder.replaced;
    if (folder.volumes.length === 0 && replaced !== undefined && other === undefined)
      await reinstateReplaced(api, replaced, signal);
    for (const incoming of folder.incoming) await discardIncoming(api, incoming, signal);
    return releaseHolds(api, folder.hold === undefined ? [] : [folder.hold], signal);
  }
  const abandoned = await pMap(
    holds,
    (hold) => abandonRestore({ ...access, report: () => undefined }, hold),
    { concurrency: 1 },
  );
  const overwritten = new Set(
    holds.flatMap(({ claim, recovery }) => (recovery.overwrites ? formatClaim(claim) : [])),
  );
  const pods = new TemporaryPods({ api, signal }, "restore");
  const session = {
    ...run,
    api,
    pods,
    // The error is ignored for a volume with data. An empty one keeps its hold, and so gets the newest backup.
    findCopy: async (claim: string) => {
      if (!overwritten.has(claim)) return undefined;
      throw new CastleError("volume/not-restored", {
        message: `The restore is canceled, but ${claim} has no data to keep`,
        hint: "castle up restores its newest backup. To start empty, add the claim to backup.volumes.exclude first",
      });
    },
    // A volume that cannot be mounted is released too, unless its files may be half exchanged.
    isGivenUp: () => holds.every(({ recovery }) => recovery.isSwapping !== true),
    stuckClasses: new Set<string>(),
  };
  await pods.during(() => recoverGroup(session, abandoned));
}
