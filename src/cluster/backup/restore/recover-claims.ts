import pMap from "p-map";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { pauseRemediation, resumeRemediation } from "../../../clients/flux/remediation.ts";
import { asSubsteps, runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { allowPruning, warnOfFailedSyncs } from "../volumes/claims/argo.ts";
import { isDeselected } from "../volumes/claims/copies.ts";
import { overlaps } from "../volumes/claims/overlap.ts";
import { TemporaryPods } from "../volumes/claims/temporary-pods.ts";
import {
  listBackupHolds,
  listRecoveries,
  type RecoveryHold,
  releaseHolds,
  updateRecovery,
} from "../volumes/holds.ts";
import type { Recovery } from "../../../formats/cluster/hold.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import type { VolumeAccess } from "../volumes/stop-workloads.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { nameOwner, recoverGroup } from "./recover-group.ts";
import type { RecoveryRun } from "./recovery-run.ts";
import { LonghornReplicas } from "../../../clients/kubernetes/model/operators.ts";
import { listIfServed } from "../../../clients/kubernetes/model/read.ts";

const PARALLEL_GROUPS = 6;

/**
 * Gives each held claim its data, unless it has some, and lets its pods start.
 * @param installed settles when everything that may install a storage driver has been applied
 */
export async function recoverClaims(
  run: RecoveryRun,
  api: KubernetesApi,
  installed: Promise<unknown>,
): Promise<void> {
  const { recovery, report, signal } = run;
  if (recovery === undefined) return;
  const holds = await withApiRetry(run, async () => {
    await releaseHolds(api, await listBackupHolds(api, signal), signal);
    const found = await listRecoveries(api, signal);
    // An interrupted run may have left the pause ended although holds remain, or on although none does.
    await (found.length > 0 ? pauseRemediation : resumeRemediation)(api, signal);
    await allowPruning({ api, signal }).catch(ignoreFailure);
    return found;
  });
  if (holds.length === 0) return;
  const id = "recover-claims";
  const pods = new TemporaryPods({ api, signal }, "restore");
  // The plan of a restore lists every claim of its backup, whatever this checkout excludes.
  const isGivenUp = ({ saved }: Recovery) => run.isRestore !== true && isDeselected(run.castle, saved);
  const session = {
    ...run,
    isGivenUp,
    api,
    pods,
    findCopy: recovery.findCopy,
    report: asSubsteps(id, report),
    startAfter: installed,
    stuckClasses: new Set<string>(),
  };
  const attempt = (group: readonly RecoveryHold[], work: () => Promise<unknown>) =>
    work().catch(async (cause: unknown) => {
      if (!isFailure(cause)) throw cause;
      const error = await explainFaultedVolumes(session, group, cause);
      recovery.failures.push({ holds: group, error });
      report({ type: "warning", message: notRestoredError(group, error).message });
    });
  const update = async (hold: RecoveryHold) =>
    isGivenUp(hold.recovery) ? withApiRetry(run, () => abandonRestore(session, hold)) : hold;
  // One after the other, because each may ask a question.
  const planned: (readonly RecoveryHold[])[] = [];
  for (const group of groupHolds(holds)) {
    await attempt(group, async () => {
      await recovery.planHolds(api, group);
      planned.push(await pMap(group, update, { concurrency: 1 }));
    });
  }
  let restored = 0;
  const recover = (group: readonly RecoveryHold[]) =>
    attempt(group, async () => {
      const results = await recoverGroup(session, group);
      recovery.results.push(...results);
      restored += results.filter(({ action }) => action !== "kept").length;
      for (const { claim } of group) recovery.checked.add(formatClaim(claim));
    });
  await runStep(report, { id, title: "Claims have their data" }, async () => {
    await withApiRetry(run, () =>
      pods.during(() => pMap(planned, recover, { concurrency: PARALLEL_GROUPS })),
    );
    const failed = recovery.failures.length;
    return {
      detail: `${holds.length} checked, ${restored} restored${failed === 0 ? "" : `, ${failed} failed`}`,
      incomplete: failed > 0,
    };
  });
  const released = holds
    .map(({ claim }) => claim)
    .filter((claim) => recovery.checked.has(formatClaim(claim)));
  await warnOfFailedSyncs({ api, report, signal }, released).catch(ignoreFailure);
}

/** Takes the restore out of a hold, so that no later run writes it. The volume is still checked before its pods start. */
export async function abandonRestore(
  { api, report, signal }: VolumeAccess,
  hold: RecoveryHold,
): Promise<RecoveryHold> {
  const { saved, pods, save, isSwapping, overwrites } = hold.recovery;
  if (overwrites !== true) return hold;
  const abandoned = { ...hold, recovery: { saved, pods, save, isSwapping } };
  await updateRecovery(api, abandoned, signal);
  const claim = formatClaim(hold.claim);
  report({
    type: "warning",
    message: isSwapping
      ? `The restore of ${claim} was interrupted in its last step, so the volume may already have the backup's data`
      : `The restore of ${claim} is canceled`,
  });
  return abandoned;
}

/** The claims of one database belong together, and so do claims whose folders overlap. */
function belongTogether({ saved: one }: Recovery, { saved: other }: Recovery): boolean {
  return overlaps(one, other) || nameOwner(one) === nameOwner(other);
}

export function groupHolds(holds: readonly RecoveryHold[]): readonly (readonly RecoveryHold[])[] {
  let groups: readonly (readonly RecoveryHold[])[] = [];
  // Folders come first, because a driver may store its own data in one.
  for (const hold of holds.toSorted((one, other) => rank(one) - rank(other))) {
    const related = groups.filter((group) =>
      group.some((other) => belongTogether(hold.recovery, other.recovery)),
    );
    groups = [...groups.filter((group) => !related.includes(group)), [...related.flat(), hold]];
  }
  return groups;
}

export function notRestoredError(
  group: readonly RecoveryHold[],
  cause: CastleError,
  reason = cause.message,
): CastleError {
  const claims = group.map(({ claim }) => formatClaim(claim)).toSorted();
  const overwritten = group.find(({ recovery }) => recovery.overwrites === true);
  const wayOut =
    overwritten === undefined
      ? "To go on without the backup's data, add the claim to backup.volumes.exclude"
      : `To keep the current data instead: castle volumes restore ${formatClaim(overwritten.claim)} --cancel`;
  const next = `castle up${overwritten === undefined ? "" : " --yes"}`;
  const hasFix =
    /^(?:backup\/|secrets\/|volume\/(?:disk-full|not-restored))/.test(cause.code) ||
    cause.details["webhook"] !== undefined;
  const fix = hasFix ? cause.hint : undefined;
  return new CastleError("volume/not-restored", {
    message: `The pods of ${claims.join(", ")} wait for their data. ${reason}`,
    hint:
      cause.code === "lifecycle/needs-yes"
        ? `to agree: castle up --yes. ${wayOut}`
        : `${fix ?? `fix the cause, or use a new volume: castle volumes restore ${claims[0]} --class CLASS`}. Then run ${next}. ${wayOut}`,
    details: { claims },
    cause,
  });
}

function rank({ recovery: { saved } }: RecoveryHold) {
  return saved.volume === undefined ? 1 : 0;
}

/** If a restore has left a Longhorn volume faulted, its last writes are still on a disk, so no hint may delete that volume. */
async function explainFaultedVolumes(
  { api, signal }: Pick<VolumeAccess, "api" | "signal">,
  group: readonly RecoveryHold[],
  error: CastleError,
): Promise<CastleError> {
  if (/^(?:backup\/|secrets\/|lifecycle\/needs-yes)/.test(error.code)) return error;
  const replicas = (await listIfServed(api, LonghornReplicas, { signal }).catch(ignoreFailure)) ?? [];
  const faulted = group.filter(({ recovery: { saved } }) => {
    const own = replicas.filter(({ spec }) => spec.volumeName === saved.claim.spec.volumeName);
    return (
      own.length > 0 &&
      own.every(({ spec }) => spec.healthyAt === "" && spec.lastHealthyAt !== "" && spec.failedAt !== "")
    );
  });
  if (faulted.length === 0) return error;
  const commands = faulted.map(
    ({ claim, recovery: { saved } }) =>
      `castle volumes restore ${formatClaim(claim)} --class ${saved.claim.spec.storageClassName || "CLASS"}`,
  );
  return new CastleError("volume/not-restored", {
    message: `${error.message}. The Longhorn volume of ${faulted.map(({ claim }) => formatClaim(claim)).join(", ")} is faulted, and its disks may have newer data than the backup`,
    hint: `if a restore of the cluster could not read a disk, repeat that restore once all nodes respond and all disks are mounted; it reverts the Kubernetes objects again. Otherwise, restore the backup to a new volume, which keeps the faulted one: ${commands.join(" && ")}`,
    cause: error,
  });
}
