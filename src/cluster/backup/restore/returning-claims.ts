import type { CastleContext } from "../../context/context.ts";
import { openSecretStore } from "../../secrets/secret-store.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type Effect, findRestore, hasEffect, selectAffected } from "../../infrastructure/effects.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { listConsistencyNotes } from "../files/consistency.ts";
import { findEtcdWithoutClaims, findSave, listAwaitedClaims, readLastWipe } from "./saved-claims.ts";
import type { Castle } from "../../../spec/castle.ts";
import { controlPlanes } from "../../../spec/control-planes.ts";
import type { OpenCopies } from "../volumes/claims/copies.ts";
import { describeSource } from "../volumes/claims/data-sources.ts";
import { nameSaved } from "../volumes/claims/definitions.ts";
import { formatAge } from "../../volumes/claim-text.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import { describeArchives } from "./archived-databases.ts";
import { createCopyReader } from "./backup-copies.ts";
import { type Decision, chooseSnapshots, listRestoreEffects } from "./choose-snapshots.ts";
import { type Candidate, findCandidates, listEmptied } from "../loss/lost-claims.ts";
import type { ChangeReview } from "../../plan/change-review.ts";

/** Whether the cluster has none of its Kubernetes objects afterward. */
export function startsEmptyEtcd(castle: Castle, effects: readonly Effect[]): boolean {
  const planes = controlPlanes(castle);
  return (
    hasEffect(effects, "delete-etcd") || selectAffected(planes, effects, "join").length === planes.length
  );
}

/**
 * The claims that get their data back from a backup, and what the plan says about those that do not.
 * @param effects with the losses
 * @param lost the volumes that those name
 */
export async function findReturningClaims(
  context: CastleContext,
  run: CastleRun | undefined,
  effects: readonly Effect[],
  lost: readonly LocatedVolume[],
): Promise<ChangeReview> {
  const { castle } = run ?? context;
  const runsUp = hasEffect(effects, "reconcile");
  // A restore has chosen its own backup.
  if (hasEffect(effects, "restore-etcd") || (!runsUp && listEmptied(castle, effects).length === 0))
    return { effects: [], notes: [], refusals: [] };
  const store = run?.store ?? openSecretStore(context);
  const isNewEtcd = startsEmptyEtcd(castle, effects);
  const queried = await queryCandidates(run, effects);
  const open = createCopyReader(context, { store, run: queried && run }, true);
  const uncreated = run && queried && runsUp && !isNewEtcd ? await listUncreated(run, open, queried) : [];
  const candidates: readonly Candidate[] =
    queried?.concat(uncreated) ??
    (isNewEtcd && (run !== undefined || lost.length > 0)
      ? await listSavedCandidates(store, open, lost)
      : lost.map(({ claim, storageClass }) => ({ claim, storageClass, isLost: true })));
  const saving = new Set(effects.flatMap((one) => (one.kind === "save-volume" ? one.claim : [])));
  const current = candidates.map((one): Candidate => {
    const { recovery } = one;
    const isSaving = saving.has(one.claim);
    // An unfinished restore ends with its etcd, but the save before it does not.
    const lasting = recovery?.save && { saved: recovery.saved, save: recovery.save };
    return { ...one, isSaving, recovery: isNewEtcd ? lasting : recovery };
  });
  const decisions = await chooseSnapshots(open, castle.backup.volumes, current);
  const restores = listRestoreEffects(decisions)
    // A new etcd has no holds. Which claims wait in it is decided once it runs.
    .filter(({ kind }) => !isNewEtcd || kind === "restore-volume")
    .filter((one) => one.kind !== "check-volume" || !saving.has(one.claim))
    .map((one) => (one.kind === "restore-volume" && !runsUp ? { ...one, deferred: true as const } : one));
  return { effects: restores, ...describeDecisions(decisions, restores, context.now()), refusals: [] };
}

/** Undefined: the API does not respond. */
async function queryCandidates(run: CastleRun | undefined, effects: readonly Effect[]) {
  if (run === undefined) return undefined;
  const planes = controlPlanes(run.castle);
  const isErasing = hasEffect(effects, "wipe", "delete-machine");
  if (!isErasing && selectAffected(planes, effects, "start", "join").length === planes.length)
    return undefined;
  return queryRunningCluster(run, (api, signal) => findCandidates({ ...run, signal }, api, effects)).catch(
    ignoreFailure,
  );
}

/** The saved claims that an interrupted command has not created in its new etcd, and not held either. */
async function listUncreated(run: CastleRun, open: OpenCopies, held: readonly Candidate[]) {
  const etcd = await queryRunningCluster(run, (api, signal) =>
    findEtcdWithoutClaims({ ...run, signal }, api),
  ).catch(ignoreFailure);
  // If it has been backed up, it is not new, and this checkout's list is outdated.
  if (etcd === undefined || (await open().catch(ignoreFailure))?.cluster === etcd.cluster) return [];
  return (await listSavedCandidates(run.store, open, [])).filter(
    ({ claim }) => !etcd.present.includes(claim) && held.every((one) => one.claim !== claim),
  );
}

/** The claims that `castle up` creates in a new etcd, and the lost ones that it knows nothing about. */
async function listSavedCandidates(
  store: CastleRun["store"],
  open: OpenCopies,
  lost: readonly LocatedVolume[],
): Promise<readonly Candidate[]> {
  const isExpected = lost.length > 0 || (await store.get("volumes-key").catch(ignoreFailure)) !== undefined;
  const copies = isExpected ? await open().catch(ignoreFailure) : undefined;
  const saves = await readLastWipe({ store }).catch(ignoreFailure);
  const awaited = ((await listAwaitedClaims({ store }, copies).catch(ignoreFailure)) ?? [])
    .filter(({ place }) => place !== "data-disk")
    .map((saved): Candidate => {
      const save = findSave(saves, nameSaved(saved), copies);
      return {
        claim: nameSaved(saved),
        saved,
        isLost: saved.place === undefined,
        recovery: save && { saved, save },
      };
    });
  const others = lost.filter(
    ({ claim }) => copies === undefined && awaited.every((one) => one.claim !== claim),
  );
  return [...awaited, ...others.map(({ claim, storageClass }) => ({ claim, storageClass, isLost: true }))];
}

/** The sentences about data, and the ways to avoid what needs the user's agreement. */
export function describeDecisions(
  decisions: readonly Decision[],
  effects: readonly Effect[],
  now: Date,
): Required<Pick<ChangeReview, "notes" | "differences" | "alternatives">> {
  const fates = new Map<string, readonly string[]>();
  for (const decision of decisions) {
    const fate =
      decision.isLost === true || decision.recovery !== undefined
        ? describeFate(decision, effects, now)
        : undefined;
    if (fate !== undefined) fates.set(fate, [...(fates.get(fate) ?? []), decision.claim]);
  }
  const warnings = [
    ...new Set(decisions.flatMap((one) => one.warnings ?? [])),
    ...listConsistencyNotes(
      decisions.flatMap(({ claim, copy }) => (copy === undefined ? [] : { ...copy, claim })),
    ),
  ];
  const overwritten = effects.flatMap((one) =>
    one.kind === "overwrite-volume" && !one.folder ? one.claim : [],
  );
  return {
    notes: [
      ...[...fates].map(([fate, claims]) => fate.replace("CLAIMS", claims.join(", "))),
      ...describeArchives(decisions),
      ...decisions.flatMap(({ copy, saved, recovery }) =>
        copy && saved ? describeSource(saved, recovery?.overwrites === true) : [],
      ),
      ...warnings,
    ],
    differences: warnings,
    alternatives: [
      ...overwritten.map(
        (claim) => `to keep the current data of ${claim}: castle volumes restore ${claim} --cancel`,
      ),
      ...effects.flatMap((one) =>
        one.kind === "orphan-volume"
          ? `to finish the restore, remove ${one.claim} from backup.volumes.exclude`
          : [],
      ),
      ...(effects.some((one) => one.kind === "restore-volume" && one.origin !== undefined)
        ? ["to start without the other cluster's data, add the claims to backup.volumes.exclude"]
        : []),
    ],
  };
}

/** Returns a sentence on what happens to the claim's data, with the placeholder CLAIMS for the names. */
function describeFate(
  { claim, error, isListed, isExcluded, isSaving, recovery, leftVolume }: Decision,
  effects: readonly Effect[],
  now: Date,
) {
  const restore = findRestore(effects, claim);
  if (restore?.isSaved === true)
    return `The data of CLAIMS returns with every write, as saved at ${restore.taken}.`;
  if (isSaving === true && restore === undefined) return undefined;
  if (restore !== undefined) {
    const age = formatAge(restore.taken, now);
    if (restore.ifEmpty === undefined && recovery?.overwrites === true) {
      const rest = recovery.save === undefined ? "is lost" : `is in ${recovery.save.backup}`;
      return `An interrupted command was replacing the data of CLAIMS with the backup of ${restore.taken}; what was written since then ${rest}.`;
    }
    const condition = restore.ifEmpty ? ", unless it has survived" : "";
    return `The data of CLAIMS returns from the backup of ${restore.taken} (${age})${condition}; what was written since then is not in it.`;
  }
  if (isExcluded === true && leftVolume !== undefined)
    return `The interrupted restore of CLAIMS is canceled, because backup.volumes excludes it. It has left its former PersistentVolume ${leftVolume}, which castle does not delete, and may start empty.`;
  if (isExcluded === true)
    return recovery?.overwrites === true
      ? "The interrupted restore of CLAIMS is canceled, because backup.volumes excludes it."
      : undefined;
  if (error === undefined) return undefined;
  if (error.code === "backup/stale-location")
    return `The pods of CLAIMS wait, because ${error.message}; ${error.hint}.`;
  return isListed === true
    ? `The data of CLAIMS does not return, because its backup cannot be opened: ${error.message}.`
    : `It is unknown whether a backup has the data of CLAIMS: ${error.message}.`;
}
