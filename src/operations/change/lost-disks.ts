import { completeBackups } from "../../backup/complete-backups.ts";
import type { HeldVolume } from "../../backup/contents.ts";
import { findLastCopies } from "../../backup/retention.ts";
import type { BackupStorage } from "../../backup/storage/storage.ts";
import { readBackups, type StoredBackup } from "../../backup/stored-backups.ts";
import {
  addStoredAccess,
  listWithinTimeout,
  openBackupStorage,
  preferOwnBackups,
  selectBackups,
} from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity, openSecretStore } from "../../context/secret-store.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../errors/failure.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { type Effect, hasEffect, selectAffected } from "../../lifecycle/effects.ts";
import { listDataDisks } from "../../lifecycle/infrastructure/data-disks.ts";
import { listNodesWithoutDisk } from "../../machines/disks.ts";
import type { SecretStore } from "../../secrets/store.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { clusterIdentity } from "../../talos/cluster-identity.ts";
import { listClaimsOf } from "../../volumes/claims/copies.ts";
import { isExcluded } from "../../volumes/selection.ts";

/** Before new data disks are created, names the volumes in backups whose disks are gone. */
export async function warnOfLostDisks(
  context: CastleContext,
  run: Pick<CastleRun, "castle" | "infrastructure" | "report" | "signal" | "store">,
): Promise<void> {
  if (listStorageNodes(run.castle).length === 0) return;
  const disks = await listDataDisks(run).catch(ignoreFailure);
  if (disks === undefined || listNodesWithoutDisk(run.castle, { disks }).length === 0) return;
  const listing = await listWithinTimeout(await addStoredAccess(context, run.store));
  if ("silent" in listing) return;
  const held = listing.backups.flatMap(({ volumes }) => volumes?.held ?? []);
  const claims = selectOnDataDisks(held).flatMap(({ claim, node }) =>
    disks.some((disk) => disk.node === node) ? [] : claim,
  );
  if (claims.length === 0) return;
  run.report({
    type: "warning",
    message: `${listing.place} has backups of ${claims.toSorted().join(", ")} from data disks that no longer exist. Their pods wait until the volumes are restored or deleted`,
    hint: "to restore one: castle volumes restore NAME",
  });
}

/** The backups that may supply this cluster's volumes, with their lists, its own first. */
export async function listOwnBackups(
  context: CastleContext,
  storage: BackupStorage,
  formerClusters: readonly string[] = [],
): Promise<readonly StoredBackup[]> {
  const stored = await readBackups(storage, context.castle.name);
  const [first] = stored;
  if (first === undefined) return [];
  const identity = await loadUserIdentity(context, first.name).catch(ignoreFailure);
  const backups =
    identity === undefined ? stored : await completeBackups(storage, stored, { identity, saves: false });
  const bundle = await openSecretStore(context).get("talos-secrets");
  const cluster = bundle && clusterIdentity(bundle).id;
  const own = new Set([cluster, ...formerClusters].flatMap((id) => selectBackups(context, backups, id)));
  return preferOwnBackups(context, [...own], cluster);
}

/** The volumes of data disks that these backups have read last, by claim, unless a later one has found them deleted. */
async function listBackedUpVolumes(
  context: CastleContext,
  store: SecretStore,
): Promise<readonly HeldVolume[]> {
  if (!(await mayHaveVolumeBackups(context, store))) return [];
  const backups = await listOwnBackups(context, openBackupStorage(await addStoredAccess(context, store)));
  const held = backups.flatMap((backup) => {
    const claims = findLastCopies(backup, backups);
    return (backup.volumes?.held ?? []).filter(({ claim }) => claims.includes(claim));
  });
  return selectOnDataDisks(held);
}

/** The newest entry of each claim, if it was read from one of castle's data disks. @param held the newest first */
function selectOnDataDisks(held: readonly HeldVolume[]): readonly HeldVolume[] {
  const newest = new Map(held.toReversed().map((volume) => [volume.claim, volume]));
  return [...newest.values()].filter(({ source }) => source === undefined);
}

/**
 * A note on those of the lost claims that the newest backup has from outside castle's data disks.
 * @param isAutomatic the command, or the `up` after it, restores them
 */
export async function describeBackedUp(
  context: CastleContext,
  lost: readonly string[],
  isAutomatic: boolean,
): Promise<readonly string[]> {
  if (lost.length === 0) return [];
  const listing = await listWithinTimeout(await addStoredAccess(context, openSecretStore(context)), 1);
  if ("silent" in listing)
    return [`It is unknown whether a backup has the data of ${lost.join(", ")}: ${listing.silent}.`];
  const [newest] = listing.backups;
  const held = (newest?.volumes?.held ?? []).filter(
    ({ claim, source }) =>
      !isAutomatic ||
      !isExcluded({ claim, storageClass: source?.storageClass ?? "" }, context.castle.backup?.volumes),
  );
  const claims = listClaimsOf({ held, missing: [] }).filter((claim) => lost.includes(claim));
  if (newest === undefined || claims.length === 0) return [];
  const how = isAutomatic ? "" : " with castle volumes restore";
  return [
    `The data of ${claims.join(", ")} returns from the backup of ${newest.taken.toISOString()}${how}; what was written since then is not in it.`,
  ];
}

/** For an operation that may create empty data disks, so that it does not start applications without their data. */
export async function addBackedUpVolumes(context: CastleContext, run: CastleRun): Promise<CastleRun> {
  const { effects = [] } = run;
  const planes = controlPlanes(run.castle);
  const keepsEtcd = selectAffected(planes, effects, "join").length < planes.length;
  // When a node is replaced, etcd knows which volumes were deleted after the last backup.
  if (keepsEtcd && hasEffect(effects, "delete-machine", "wipe")) return run;
  await warnOfLostDisks(context, run);
  return { ...run, listBackedUpVolumes: () => listBackedUpVolumes(context, run.store) };
}

/**
 * `up` does not start applications on a new data disk unless it knows the backups. By then, the nodes would be wiped.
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

/** The key is created with the first backup of volumes. Without it, a new cluster need not reach the location. */
export async function mayHaveVolumeBackups(context: CastleContext, store: SecretStore): Promise<boolean> {
  return (
    (await store.get("volumes-key")) !== undefined || !("silent" in (await listWithinTimeout(context, 0)))
  );
}
