import { completeBackups } from "../../backup/complete-backups.ts";
import type { HeldVolume } from "../../backup/contents.ts";
import { findLastCopies } from "../../backup/retention.ts";
import type { BackupStorage } from "../../backup/storage/storage.ts";
import { readBackups, type StoredBackup } from "../../backup/stored-backups.ts";
import {
  addStoredAccess,
  listWithinTimeout,
  openBackupStorage,
  selectBackups,
} from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity, openSecretStore } from "../../context/secret-store.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { listDataDisks } from "../../lifecycle/infrastructure/data-disks.ts";
import { listNodesWithoutDisk } from "../../machines/disks.ts";
import type { SecretStore } from "../../secrets/store.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { clusterIdentity } from "../../talos/cluster-identity.ts";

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
  const lastNodes = new Map(held.toReversed().map(({ claim, node }) => [claim, node]));
  const claims = [...lastNodes].flatMap(([claim, last]) =>
    disks.some(({ node }) => node === last) ? [] : claim,
  );
  if (claims.length === 0) return;
  run.report({
    type: "warning",
    message: `${listing.place} has backups of ${claims.toSorted().join(", ")} from data disks that no longer exist. Their pods wait until the volumes are restored or deleted`,
    hint: "to restore one: castle volumes restore NAME",
  });
}

/** The backups that may supply this cluster's volumes, with their lists. */
export async function listOwnBackups(
  context: CastleContext,
  storage: BackupStorage,
): Promise<readonly StoredBackup[]> {
  const stored = await readBackups(storage, context.castle.name);
  const [first] = stored;
  if (first === undefined) return [];
  const identity = await loadUserIdentity(context, first.name).catch(ignoreFailure);
  const backups =
    identity === undefined ? stored : await completeBackups(storage, stored, { identity, saves: false });
  const bundle = await openSecretStore(context).get("talos-secrets");
  return selectBackups(context, backups, bundle && clusterIdentity(bundle).id);
}

/** The volumes that these backups have read last, by claim, unless a later one has found them deleted. */
export async function listBackedUpVolumes(
  context: CastleContext,
  store: SecretStore,
): Promise<readonly HeldVolume[]> {
  // The key is created with the first backup of volumes. Without it, a new cluster need not reach the location.
  const isExpected = (await store.get("volumes-key")) !== undefined;
  if (!isExpected && "silent" in (await listWithinTimeout(context, 0))) return [];
  const backups = await listOwnBackups(context, openBackupStorage(await addStoredAccess(context, store)));
  const held = backups.flatMap((backup) => {
    const claims = findLastCopies(backup, backups);
    return (backup.volumes?.held ?? []).filter(({ claim }) => claims.includes(claim));
  });
  return [...new Map(held.toReversed().map((volume) => [volume.claim, volume])).values()];
}

/** For an operation that may create empty data disks, so that it does not start applications without their data. */
export async function addBackedUpVolumes(context: CastleContext, run: CastleRun): Promise<CastleRun> {
  await warnOfLostDisks(context, run);
  return { ...run, listBackedUpVolumes: () => listBackedUpVolumes(context, run.store) };
}
