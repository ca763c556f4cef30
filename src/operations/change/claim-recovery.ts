import { posix } from "node:path";
import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import type { BackupStorage } from "../../backup/storage/storage.ts";
import { isDescribed, type StoredBackup } from "../../backup/stored-backups.ts";
import { addStoredAccess, findBackupFile, openBackupStorage, readBackup } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { Nodes } from "../../kubernetes/model/core.ts";
import { isReady } from "../../kubernetes/model/meta.ts";
import { findOwner, listClaimNames, Pods, UNFINISHED } from "../../kubernetes/model/pod.ts";
import { list, remove } from "../../kubernetes/model/read.ts";
import { readSecrets } from "../../lifecycle/backup/create-backup.ts";
import type { CastleRun, ClaimRecovery } from "../../lifecycle/castle-run.ts";
import { type Effect, hasEffect, selectAffected } from "../../lifecycle/effects.ts";
import { queryRunningCluster, withApiRetry } from "../../lifecycle/infrastructure/cluster-access.ts";
import { openVolumeRepository } from "../../lifecycle/volumes/open-repository.ts";
import { formerName, type SecretStore } from "../../secrets/store.ts";
import { clusterIdentity } from "../../talos/cluster-identity.ts";
import { INSTANCE } from "../../volumes/claims/base-backup.ts";
import type { Copies } from "../../volumes/claims/copies.ts";
import { nameSaved, readDefinitions } from "../../volumes/claims/definitions.ts";
import { listRecoveries, placeRecoveries } from "../../volumes/holds.ts";
import { formatClaim } from "../../volumes/layout.ts";
import { locateVolumes } from "../../volumes/locations.ts";
import { openRestoreSource } from "../../volumes/restore-source.ts";
import { type SurveyedClaim, surveyClaims } from "../../volumes/selection.ts";
import { listOwnBackups, mayHaveVolumeBackups } from "./lost-disks.ts";
export function createRecovery(context: CastleContext, run: CastleRun): ClaimRecovery {
  const opened = new Map<string | undefined, Promise<Copies | undefined>>();
  const openCopies = (backup?: string) => {
    const copies = opened.get(backup) ?? readCopies(context, run, backup);
    opened.set(backup, copies);
    return copies;
  };
  return { openCopies, results: [], failures: [] };
}

async function readCopies(
  given: CastleContext,
  run: CastleRun,
  backup: string | undefined,
): Promise<Copies | undefined> {
  if (backup === undefined && !(await mayHaveVolumeBackups(given, run.store))) return undefined;
  const context = await addStoredAccess(given, run.store);
  // On another computer, the same backup has another path.
  const storage =
    (backup === undefined ? undefined : (await findBackupFile(context, backup))?.storage) ??
    openBackupStorage(context);
  const backups = await listOwnBackups(context, storage, await listFormerClusters(run.store));
  const name = backup === undefined ? backups.find(mayHaveClaims)?.name : posix.basename(backup);
  if (name === undefined) return backups.length === 0 ? assertNoneExpected(run, storage) : undefined;
  const location = { storage, name };
  const contents = await openStoredBackup(
    location,
    await readBackup(location),
    await loadUserIdentity(context, name),
  );
  const { taken, volumes, claims } = contents.manifest;
  const older = backups.filter((one) => one.name !== name && one.taken <= new Date(taken));
  const held = [
    ...(volumes?.held ?? []).map((one) => ({ ...one, taken })),
    ...older.flatMap((one) =>
      (one.volumes?.held ?? []).map((volume) => ({ ...volume, taken: one.taken.toISOString() })),
    ),
  ];
  if (held.length === 0) return undefined;
  const repository = await openVolumeRepository(
    run,
    storage,
    (await openRestoreSource(storage, contents, [])).key,
  );
  return {
    taken,
    cluster: claims?.cluster,
    definitions: claims?.definitions ?? [],
    copies: held.map((one) => ({ ...one, repository })),
  };
}

/** A folder is also empty on another computer, or if its disk is not mounted. */
async function assertNoneExpected({ store }: CastleRun, storage: BackupStorage): Promise<undefined> {
  if ("s3" in storage.location || (await store.get("volumes-key")) === undefined) return undefined;
  throw new CastleError("backup/not-found", {
    message: `This cluster has been backed up, but ${storage.description} has none of its backups`,
    hint: "copy them there, or restore each claim with castle volumes restore NAME --from FILE",
  });
}

/** The IDs that the cluster had before `rebuild --new-identity`. */
async function listFormerClusters(store: SecretStore): Promise<readonly string[]> {
  return [...(await readSecrets(store))].flatMap(([name, bundle]) =>
    name === formerName(bundle) ? clusterIdentity(bundle).id : [],
  );
}

/** Before nodes lose their disks or return empty, keeps the pods of their selected claims from starting without data. */
export async function holdLostClaims(run: CastleRun, effects: readonly Effect[]): Promise<void> {
  const { castle } = run;
  const nodes = selectAffected(
    castle.nodes,
    effects,
    "delete-machine",
    "create-machine",
    "join",
    "EPHEMERAL",
  ).map(({ name }) => name);
  if (
    nodes.length === 0 ||
    castle.backup?.volumes === undefined ||
    hasEffect(effects, "delete-etcd", "restore-etcd")
  )
    return;
  await queryRunningCluster(run, async (api, probe) => {
    const lost = (await locateVolumes(api, probe)).flatMap(({ place, copies = [], claim }) =>
      place === "nodes" && copies.some((group) => group.every((node) => nodes.includes(node))) ? claim : [],
    );
    if (lost.length === 0) return;
    // The cluster responds, so a failure from here on must not pass for a cluster that is gone.
    await withApiRetry(run, () => holdClaims(run, api, lost)).catch((cause: unknown) => {
      if (!isFailure(cause)) throw cause;
      throw new CastleError("volume/failed", {
        message: `The pods of ${lost.join(", ")} cannot be kept from starting empty. ${cause.message}`,
        hint: "castle health, then run the same command again",
        cause,
      });
    });
  });
}

async function holdClaims(
  { castle, effects = [], signal }: CastleRun,
  api: KubernetesApi,
  lost: readonly string[],
): Promise<void> {
  const held = new Set((await listRecoveries(api, signal)).map(({ claim }) => formatClaim(claim)));
  const selected = (await surveyClaims(api, castle.backup?.volumes, signal)).filter(
    ({ choice }) => choice === "included",
  );

  const owners = new Set(selected.filter(({ claim }) => lost.includes(claim)).map(nameOwner));
  const names = new Set(selected.filter((one) => owners.has(nameOwner(one))).map(({ claim }) => claim));
  const due = (await readDefinitions(api, signal)).filter(
    (one) => names.has(nameSaved(one)) && !held.has(nameSaved(one)),
  );
  await placeRecoveries(
    api,
    due.map((saved) => ({ saved, isLost: true })),
    signal,
  );
  // No drain removes the pods of a node that is down, and a new machine with its name would start them.
  const ready = new Set(
    (await list(api, Nodes, { signal })).filter(isReady).map(({ metadata }) => metadata.name),
  );
  const drained = new Set(
    selectAffected(castle.nodes, effects, "drain", "delete-machine", "EPHEMERAL").map(({ name }) => name),
  );
  for (const pod of await list(api, Pods, { fieldSelector: UNFINISHED, signal })) {
    const { metadata, spec } = pod;
    const usesClaim = listClaimNames(spec).some((name) => names.has(`${metadata.namespace}/${name}`));
    const isDrained =
      ready.has(spec.nodeName ?? "") &&
      drained.has(spec.nodeName ?? "") &&
      findOwner(pod)?.kind !== "DaemonSet";
    if (usesClaim && !isDrained) await remove(api, Pods, { ...metadata, signal });
  }
}

/** @throws CastleError volume/not-restored */
export function assertClaimsRestored({ failures }: ClaimRecovery): void {
  const [first] = failures;
  if (first === undefined) return;
  const message = failures.map((failure) => failure.message).join("\n");
  throw new CastleError(first.code, {
    message,
    hint: first.hint ?? "castle up",
    details: { claims: failures.flatMap(({ details }) => details["claims"]) },
  });
}

function mayHaveClaims(one: StoredBackup) {
  return !isDescribed(one) || (one.volumes?.held.length ?? 0) > 0;
}

/** All volumes of a database instance are checked together. */
function nameOwner({ claim, database, request }: SurveyedClaim) {
  return database === undefined ? claim : `${database}/${request.metadata.labels[INSTANCE]}`;
}
