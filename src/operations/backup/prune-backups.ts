import { applyRetention, readRetentionPlan } from "../../backup/apply-retention.ts";
import { completeBackups } from "../../backup/complete-backups.ts";
import type { StoredCopy } from "../../backup/copies.ts";
import { nameData } from "../../backup/data-loss.ts";
import { listOfRenamed } from "../../backup/needed-snapshots.ts";
import { isSameOrigin, nameHypervisor } from "../../backup/origin.ts";
import { readBackups, readFileless } from "../../backup/stored-backups.ts";
import { addStoredAccess } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { findRestic } from "../../context/programs.ts";
import { loadUserIdentity, openSecretStore } from "../../context/secret-store.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { ignoreFailure } from "../../errors/failure.ts";
import { requireSecret } from "../../secrets/require-secret.ts";
import { clusterIdentity } from "../../talos/cluster-identity.ts";
import { assertRepositoryOpens, isInitialized, openWithStore } from "../../volumes/repository.ts";
import { readWriters } from "../../volumes/restic-locks.ts";
import { freeRepository } from "./free-repository.ts";
import { type BackupOptions, openTarget } from "./take-backup.ts";

export interface PruneOptions extends BackupOptions {
  /** NAMESPACE/CLAIM, or CLAIM if that is unique. */
  readonly release?: string;
}

/**
 * Plans the retention of a location from this machine, without the cluster.
 * @throws CastleError lifecycle/not-raised, volume/not-found, backup/…
 */
export async function planPrune(context: CastleContext, options: PruneOptions) {
  const { castle, report, now } = context;
  const store = openSecretStore(context, report);
  const withAccess = options.to === undefined ? await addStoredAccess(context, store) : context;
  const { storage, retention } = openTarget(withAccess, options);
  const cluster = clusterIdentity(await requireSecret({ castle, store }, "talos-secrets")).id;
  const place = { storage, castle: castle.name };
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
  const before = await readRetentionPlan(run, backups, deleted);
  const released = options.release === undefined ? [] : selectReleased(before.kept, options.release);
  // Also the other copies before the newest backup, which would take their place.
  const release = (copy: StoredCopy): StoredCopy =>
    released.some((one) => nameData(one) === nameData(copy)) && copy.backup !== newest
      ? { ...copy, decision: "released" }
      : copy;
  const newest = backups.find((backup) => !before.unjudged.includes(backup))?.name;
  const plan =
    released.length === 0
      ? before
      : await readRetentionPlan(run, backups, deleted, (all) => all.map(release));

  /** @returns the number of snapshots that were deleted */
  const apply = async (): Promise<number> => {
    const restic = repository && (await findRestic(context));
    await applyRetention(run, plan, deleted);
    if (repository === undefined || restic === undefined) return 0;
    return freeRepository({ ...context, repository, restic, identity, writer: run.writer }, plan.expired);
  };
  return { storage, retention, plan, released, deleted: deleted.map(({ name }) => name), apply };
}

function selectReleased(kept: readonly StoredCopy[], name: string): readonly StoredCopy[] {
  const found = kept.filter(({ claim }) => claim === name || claim.endsWith(`/${name}`));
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
