import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { chooseCopy } from "../files/choose-copy.ts";
import { isDeleted } from "../files/copies.ts";
import { listWithinTimeout, type ReadBackups } from "../find-backups.ts";
import { openBackupStorage, withStoredAccess } from "../open-storage.ts";
import type { CastleContext } from "../../context/context.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type Effect, hasEffect, selectAffected } from "../../infrastructure/effects.ts";
import { listDataDisks } from "../../infrastructure/data-disks.ts";
import { listNodesWithoutDisk } from "../../../clients/machines/disks.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import { listStorageNodes } from "../../../spec/workload-nodes.ts";
import { listOwnCopies, mayHaveVolumeBackups } from "../restore/backup-copies.ts";

/** Before new data disks are created, names the volumes in backups whose disks are gone. */
export async function warnOfLostDisks(
  context: CastleContext,
  run: Pick<CastleRun, "castle" | "infrastructure" | "report" | "signal" | "store">,
): Promise<void> {
  if (listStorageNodes(run.castle).length === 0) return;
  const disks = await listDataDisks(run).catch(ignoreFailure);
  if (disks === undefined || listNodesWithoutDisk(run.castle, { disks }).length === 0) return;
  const listing = await listWithinTimeout(context);
  if ("unreachable" in listing) {
    const message = `It is unknown whether the backups have volumes from data disks that no longer exist: ${listing.unreachable}`;
    return run.report({ type: "warning", message, hint: "castle backup list" });
  }
  const claims = selectOnDataDisks(listing).flatMap(({ claim, node }) =>
    disks.some((disk) => disk.node === node) ? [] : claim,
  );
  if (claims.length === 0) return;
  run.report({
    type: "warning",
    message: `${listing.place} has backups of ${claims.toSorted().join(", ")} from data disks that no longer exist. Their pods wait until the volumes are restored or deleted`,
    hint: "to restore one: castle volumes restore NAME",
  });
}

async function listBackedUpVolumes(
  context: CastleContext,
  store: SecretStore,
): Promise<readonly StoredCopy[]> {
  if (!(await mayHaveVolumeBackups(context, store))) return [];
  const storage = openBackupStorage(await withStoredAccess(context));
  return selectOnDataDisks(await listOwnCopies(context, store, storage));
}

/** The current copy of each claim, if it was read from one of castle's data disks, and no later backup has found it deleted. */
function selectOnDataDisks({ backups, copies, reader }: ReadBackups): readonly StoredCopy[] {
  return [...new Set(copies.map(({ claim }) => claim))]
    .flatMap((claim) => chooseCopy(copies, reader, { claim })?.current ?? [])
    .filter((copy) => copy.source === undefined && !isDeleted(copy, backups));
}

export interface BackedUpRun extends CastleRun {
  /** The volumes that the cluster's backups have. @throws CastleError backup/place */
  readonly listBackedUpVolumes?: () => Promise<readonly { readonly claim: string; readonly node: string }[]>;
}

/** For an operation that may create empty data disks, so that it does not start applications without their data. */
export async function addBackedUpVolumes(context: CastleContext, run: CastleRun): Promise<BackedUpRun> {
  const { effects = [] } = run;
  const planes = controlPlanes(run.castle);
  const keepsEtcd = selectAffected(planes, effects, "join").length < planes.length;
  // When a node is replaced, etcd knows which volumes were deleted after the last backup.
  if (keepsEtcd && hasEffect(effects, "delete-machine", "wipe")) return run;
  await warnOfLostDisks(context, run);
  return { ...run, listBackedUpVolumes: () => listBackedUpVolumes(context, run.store) };
}

/**
 * Checks the backup location before nodes are wiped. `up` needs it before it starts applications on a new data disk.
 * @throws CastleError lifecycle/needs-yes
 */
export async function assertBackupsListable(
  context: CastleContext,
  run: CastleRun,
  effects: readonly Effect[],
): Promise<void> {
  const isRebuilt = (["wipe", "delete-etcd", "reconcile"] as const).every((kind) => hasEffect(effects, kind));
  if (!isRebuilt || listStorageNodes(run.castle).length === 0) return;
  const names = listNodesWithoutDisk(run.castle, { disks: await listDataDisks(run) }).map(({ name }) => name);
  if (names.length === 0) return;
  await listBackedUpVolumes(context, run.store).catch((error: unknown) => {
    if (!isFailure(error)) throw error;
    throw new CastleError("lifecycle/needs-yes", {
      message: `${names.join(", ")} would get an empty data disk, and the backups cannot be listed: ${error.message}`,
      hint: `${error.hint ?? "castle backup list"}; or, to wipe the nodes without knowing the backups, run castle reset first`,
      cause: error,
    });
  });
}
