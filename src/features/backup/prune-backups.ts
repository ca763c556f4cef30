import { requireSecret } from "../../clients/secrets/require-secret.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import { applyRetention, readRetentionPlan } from "../../cluster/backup/files/apply-retention.ts";
import { endWaiting } from "../../cluster/backup/files/awaited-copies.ts";
import { completeBackups } from "../../cluster/backup/files/complete-backups.ts";
import {
  describeSize,
  findLostCopy,
  isLackedAt,
  listCopies,
  nameMoved,
  type StoredCopy,
} from "../../cluster/backup/files/copies.ts";
import { nameData } from "../../cluster/backup/files/data-loss.ts";
import { listOfRenamed } from "../../cluster/backup/files/needed-snapshots.ts";
import { isSameOrigin } from "../../cluster/backup/files/origin.ts";
import { nameHypervisor, type Origin } from "../../formats/backup/origin.ts";
import { readBackups, readFileless, type StoredBackup } from "../../cluster/backup/files/stored-backups.ts";
import {
  assertRepositoryOpens,
  isInitialized,
  openWithStore,
} from "../../cluster/backup/volumes/repository.ts";
import { readWriters } from "../../cluster/backup/volumes/restic-locks.ts";
import { assertScheduleKeepsSnapshots } from "../../cluster/backup/schedule/outdated.ts";
import { listClusterIds } from "../../cluster/backup/restore/backup-copies.ts";
import { addStoredAccess } from "../../cluster/backup/location/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { findRestic } from "../../cluster/tools/programs.ts";
import { loadUserIdentity, openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { known } from "../../spec/known.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { freeRepository } from "./free-repository.ts";
import { type BackupOptions, openTarget } from "../../cluster/backup/take/take-backup.ts";
import type { Retention, RetentionPlan } from "../../cluster/backup/files/retention.ts";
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
  const cluster = clusterIdentity(await requireSecret({ castle, store }, "talos-secrets")).id;
  const place = { storage, castle: castle.name };
  await assertScheduleKeepsSnapshots({ ...place, store });
  const run = { ...place, writer: { cluster, hypervisor: nameHypervisor(castle) }, retention, report, now };
  const repository = (await isInitialized(place)) ? await openWithStore(store, place) : undefined;
  if (repository !== undefined) await assertRepositoryOpens(repository, []);
  const stored = await readBackups(storage, castle.name);
  const identity = await loadUserIdentity(context, storage.description).catch(ignoreFailure);
  const backups = identity ? await completeBackups(storage, stored, { identity, saves: false }) : stored;
  const renamed = await listOfRenamed(place, { identity, saves: false });
  const { isRunning } = await readWriters({ repository: place, writer: run.writer });
  const deleted = (await readFileless(storage, castle.name)).filter(
    ({ origin, volumes, taken }) =>
      isSameOrigin(origin, run.writer) &&
      volumes?.held.every(({ snapshot }) => !renamed.includes(snapshot)) === true &&
      // A backup writes its list before its file.
      (!isRunning || backups.some((other) => other.taken > taken)),
  );
  const { release, yes } = options;
  const copies = await listCopies(storage, castle.name, backups);
  const lost = listLost(copies, run.writer);
  const ids = new Set([
    ...(await listClusterIds(store)),
    ...lost.flatMap(({ origin }) => origin?.cluster ?? []),
  ]);
  const formerIds = release === undefined ? [] : [...ids].filter((id) => id !== cluster);
  // Under a former ID, only the released snapshots are deleted.
  const runs = [
    run,
    ...formerIds.map((id) => ({ ...run, writer: { ...run.writer, cluster: id }, retention: {} })),
  ];
  const plans = await Promise.all(runs.map((one) => readRetentionPlan(one, backups, deleted)));
  const listLostOf = (index: number) =>
    lost.filter(({ origin }) => isSameOrigin(origin, known(runs[index]).writer));
  const index = Math.max(
    0,
    plans.findIndex(
      ({ kept }, one) =>
        release !== undefined && [...kept, ...listLostOf(one)].some((copy) => isNamed(copy, release)),
    ),
  );
  const [judge, before] = [known(runs[index]), known(plans[index])];
  const newest = backups.find((backup) => !before.unjudged.includes(backup));
  const current = findCurrent(copies, newest);
  // The newest copy under a former ID is not current once the claim has lost its data under the new one.
  for (const { snapshot } of listLostOf(index)) current.delete(snapshot);
  const lacked = copies.filter((copy) => isLackedAt(copy, run.writer));
  const releasable = new Map(
    [...listLostOf(index), ...before.kept, ...lacked].map((copy) => [copy.snapshot, copy]),
  );
  const released =
    release === undefined
      ? []
      : selectReleased(
          [...releasable.values()].filter(({ snapshot }) => !current.has(snapshot)),
          release,
        );
  // Releases the claim's other earlier snapshots too, because retention would otherwise keep one of them instead.
  const mark = (copy: StoredCopy): StoredCopy =>
    released.some((one) => nameData(one) === nameData(copy)) && !current.has(copy.snapshot)
      ? { ...copy, decision: "released" }
      : copy;
  const plan =
    released.length === 0 ? before : await readRetentionPlan(judge, backups, deleted, (all) => all.map(mark));

  /** @returns the number of snapshots that were deleted */
  const apply = async (): Promise<number> => {
    const restic = repository && (await findRestic(context));
    // A kept snapshot is listed only next to a backup whose origin can be read without a key.
    if (identity !== undefined) await completeBackups(storage, stored, { identity, saves: true });
    await applyRetention(run, plan, deleted);
    // The snapshots of former hosts stay, because their cluster may still need them.
    await endWaiting(
      place,
      released.map((copy) => nameMoved(copy, run.writer)),
    );
    if (repository === undefined || restic === undefined) return 0;
    return freeRepository(
      { ...context, repository, restic, identity, writer: run.writer, yes },
      plan.expired,
    );
  };
  return { storage, retention, plan, released, deleted: deleted.map(({ name }) => name), apply };
}

/** For each claim that has lost most of its data, returns the last full snapshot. */
function listLost(copies: readonly StoredCopy[], writer: Origin): readonly StoredCopy[] {
  const own = copies.filter(({ origin, isMissing }) => isSameOrigin(origin, writer) && isMissing !== true);
  return own.flatMap(
    (copy) =>
      (copy === own.find(({ claim }) => claim === copy.claim) && findLostCopy(copies, copy)?.copy) || [],
  );
}

/** The snapshots of the newest backup, and the newest one of each claim that it could not read. */
function findCurrent(copies: readonly StoredCopy[], newest: StoredBackup | undefined): Set<string> {
  const own = copies.filter(({ origin }) => origin !== undefined && isSameOrigin(newest?.origin, origin));
  const isUnread = (copy: StoredCopy) =>
    copy === own.find(({ claim }) => claim === copy.claim) &&
    newest?.volumes?.missing.some(({ claim, node }) =>
      claim === undefined ? node === copy.node : claim === copy.claim,
    );
  return new Set(
    own.filter((copy) => copy.backup === newest?.name || isUnread(copy)).map(({ snapshot }) => snapshot),
  );
}

function isNamed({ claim }: StoredCopy, name: string): boolean {
  return claim === name || claim.endsWith(`/${name}`);
}

function selectReleased(kept: readonly StoredCopy[], name: string): readonly StoredCopy[] {
  const found = kept.filter((copy) => isNamed(copy, name));
  const { size } = new Set(found.map(({ claim }) => claim));
  if (size === 1) return kept.filter((copy) => found.some((one) => nameData(one) === nameData(copy)));
  const claims = [...new Set((size === 0 ? kept : found).map(({ claim }) => claim))].join(", ");
  throw new CastleError(size === 0 ? "volume/not-found" : "command/usage", {
    message:
      size === 0
        ? `No snapshot of ${JSON.stringify(name)} is kept beyond its backup${claims && `, only of ${claims}`}`
        : `Several claims are named ${name}: ${claims}`,
    hint: "castle backup list shows the kept snapshots; --release takes NAMESPACE/CLAIM",
  });
}
