import { CastleError } from "../../../support/errors/castle-error.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { matchesAffinity, PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { warnOfDroppedSource } from "../volumes/claims/data-sources.ts";
import {
  Claims,
  createClaim,
  dropClaim,
  renewDefinition,
  waitsForOtherSource,
} from "../volumes/claims/definitions.ts";
import { readBoundVolume } from "../volumes/claims/mounts.ts";
import type { VolumeObject } from "../../../formats/secrets/external-volumes.ts";
import { placeRecoveries, type RecoveryHold } from "../volumes/holds.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import { stopPods } from "../volumes/stop-workloads.ts";
import type { RecoverySession } from "./recovery-session.ts";
import { fitAccessModes } from "./other-class.ts";

/** Creates the claim if it is missing, or again if it needs another volume. */
export async function provideClaim(session: RecoverySession, hold: RecoveryHold): Promise<RecoveryHold> {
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
export async function planNewVolume(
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
