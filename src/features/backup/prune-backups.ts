import { requireSecret } from "../../clients/secrets/require-secret.ts";
import {
  applyRetention,
  checkPlan,
  type InspectRepository,
  uncheckedError,
} from "../../cluster/backup/files/apply-retention.ts";
import { completeBackups } from "../../cluster/backup/files/complete-backups.ts";
import { describeSize, listCopies, mergeCopies, type StoredCopy } from "../../cluster/backup/files/copies.ts";
import { listOfRenamed } from "../../cluster/backup/files/needed-snapshots.ts";
import { readBackups, readFileless, writeFailure } from "../../cluster/backup/files/stored-backups.ts";
import { type BackupLocation, decryptBackup } from "../../cluster/backup/find-backups.ts";
import { readReader } from "../../cluster/backup/lineage/lineage.ts";
import { runLocalRestic } from "../../cluster/backup/verify/verify-volumes.ts";
import {
  assertRepositoryOpens,
  isInitialized,
  openWithStore,
} from "../../cluster/backup/volumes/repository.ts";
import { readWriters } from "../../cluster/backup/volumes/restic-locks.ts";
import { assertScheduleKeepsSnapshots } from "../../cluster/backup/schedule/outdated.ts";
import { addStoredAccess } from "../../cluster/backup/location/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { findRestic } from "../../cluster/tools/programs.ts";
import { loadUserIdentity, openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { known } from "../../spec/known.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { freeRepository } from "./free-repository.ts";
import { type BackupOptions, openTarget } from "../../cluster/backup/take/take-backup.ts";
import { planRetention, type RetentionPlan } from "../../cluster/backup/files/retention.ts";
import { sortNewestFirst } from "../../formats/backup/order.ts";
import type { Retention } from "../../formats/backup/schedule.ts";
import { planRelease } from "./release-claim.ts";
import type { BackupStorage } from "../../clients/storage/storage.ts";

export interface PruneOptions extends BackupOptions {
  /** NAMESPACE/CLAIM, or CLAIM if that is unique. */
  readonly release?: string;
  readonly yes: boolean;
  readonly dryRun: boolean;
}

export interface PruneResult {
  readonly losses: readonly string[];
  readonly snapshots: number | undefined;
  readonly storage: BackupStorage;
  readonly retention: Retention;
  readonly plan: RetentionPlan;
  readonly released: readonly StoredCopy[];
  readonly deleted: readonly string[];
}

/**
 * Deletes the expired backups, and frees their space. `losses` describes the data that is given up beyond that.
 * @param confirm throws unless the user agrees
 * @throws CastleError lifecycle/needs-yes, and as `planPrune`
 */
export async function pruneBackups(
  context: CastleContext,
  options: PruneOptions,
  confirm: (what: string) => Promise<void>,
): Promise<PruneResult> {
  const { apply, ...planned } = await planPrune(context, options);
  const { plan, released, deleted } = planned;
  const losses = [
    ...released.map(
      (copy) =>
        `give up ${describeSize(copy)} of ${copy.claim} from ${copy.taken}, which may be the last copy of that data`,
    ),
    ...deleted.map((name) => `delete the volumes of ${name}, whose file is gone`),
  ];
  const changes = [...losses, ...plan.removed.map((name) => `delete ${name}`)];
  // Like `castle backup`, it applies the retention rules without a question.
  if (!options.dryRun && losses.length > 0) await confirm(changes.join(",\n  and "));
  const snapshots = options.dryRun ? undefined : await apply();
  return { ...planned, losses, snapshots };
}

/**
 * Plans the retention of a location from this machine, without the cluster.
 * @throws CastleError lifecycle/not-raised, volume/not-found, backup/…
 */
async function planPrune(context: CastleContext, options: PruneOptions) {
  const { castle, report, now } = context;
  const store = openSecretStore(context, report);
  const withAccess = options.to === undefined ? await addStoredAccess(context, store) : context;
  const { storage, retention } = openTarget(withAccess, options);
  await requireSecret({ castle, store }, "talos-secrets");
  const place = { storage, castle: castle.name };
  await assertScheduleKeepsSnapshots({ ...place, store });
  const reader = await readReader({ castle, store });
  const lineage = known(reader.lineage);
  const repository = (await isInitialized(place)) ? await openWithStore(store, place) : undefined;
  if (repository !== undefined) await assertRepositoryOpens(repository, []);
  const stored = await readBackups(storage, castle.name);
  const identity = await loadUserIdentity(context, storage.description).catch(ignoreFailure);
  const backups = identity ? await completeBackups(storage, stored, { identity, saves: false }) : stored;
  const renamed = await listOfRenamed(place, { identity, saves: false });
  const { isRunning } = await readWriters({ repository: place, writer: lineage });
  const deleted = (await readFileless(storage, castle.name)).filter(
    (one) =>
      one.origin?.lineage === lineage &&
      one.volumes?.held.every(({ snapshot }) => !renamed.includes(snapshot)) === true &&
      // A backup writes its list before its file.
      (!isRunning || sortNewestFirst([one, ...backups])[0] !== one),
  );
  // Earlier releases have left such lists behind, and pruned their snapshots.
  const pruned = new Set(mergeCopies(deleted).map(({ snapshot }) => snapshot));
  const copies = (await listCopies(storage, castle.name, [...backups, ...deleted])).flatMap((copy) => {
    if (!pruned.has(copy.snapshot)) return copy;
    return copy.isMissing === true ? [] : { ...copy, isDeleted: true };
  });
  const planWith = (all: readonly StoredCopy[]) =>
    planRetention(backups, { lineage, retention, now: now() }, all);
  const release =
    options.release === undefined
      ? undefined
      : planRelease(options.release, { reader, backups, copies }, planWith);
  const plan = release?.plan ?? planWith(copies);

  /** @returns the number of snapshots that were deleted */
  const apply = async (): Promise<number> => {
    const local = repository && { ...context, repository, restic: await findRestic(context) };
    const inspect: InspectRepository | undefined =
      local && ((args, volume) => runLocalRestic(local, volume, args, () => undefined));
    const remaining = backups.find(
      (one) => !plan.unjudged.includes(one) && !one.failure && !one.origin?.save,
    );
    if (identity !== undefined && remaining !== undefined && plan.removed.length > 0)
      await assertIntact(context, { storage, name: remaining.name });
    const checked = await checkPlan(plan, inspect);
    // A kept snapshot is listed only next to a backup whose origin can be read without a key.
    if (identity !== undefined) await completeBackups(storage, stored, { identity, saves: true });
    await applyRetention(place, checked, deleted);
    if (local === undefined) return 0;
    return freeRepository({ ...local, identity, writer: lineage, yes: options.yes }, checked.expired);
  };
  const released = release?.released ?? [];
  return { storage, retention, plan, released, deleted: deleted.map(({ name }) => name), apply };
}

/** A failure is remembered, so that the next run keeps an earlier backup instead. @throws CastleError backup/… */
async function assertIntact(context: CastleContext, file: BackupLocation): Promise<void> {
  try {
    await decryptBackup(context, file);
  } catch (error) {
    // It may be encrypted for another computer's identity.
    if (isFailure(error) && error.code === "backup/key") return;
    if (isFailure(error) && error.code === "backup/damaged")
      await writeFailure(file.storage, file.name, {
        failedAt: context.now().toISOString(),
        claims: [],
      }).catch(ignoreFailure);
    throw isFailure(error) ? uncheckedError(error) : error;
  }
}
