import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import { asSubsteps, runStep } from "../../journal/step.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { mapLimit } from "../../support/map-limit.ts";
import { findCopy, isDeselected } from "../../volumes/claims/copies.ts";
import { TemporaryPods } from "../../volumes/claims/temporary-pods.ts";
import {
  listBackupHolds,
  listRecoveries,
  type Recovery,
  type RecoveryHold,
  releaseHolds,
} from "../../volumes/holds.ts";
import { formatClaim } from "../../volumes/layout.ts";
import { findDatabase } from "../../volumes/selection.ts";
import type { CastleRun } from "../castle-run.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { recoverGroup } from "./recover-group.ts";

const PARALLEL_GROUPS = 6;

/**
 * Gives each held claim its data, unless it has some, and lets its pods start.
 * @param installed settles when everything that may install a storage driver has been applied
 */
export async function recoverClaims(
  run: CastleRun,
  api: KubernetesApi,
  installed: Promise<unknown>,
): Promise<void> {
  const { recovery, report, signal } = run;
  if (recovery === undefined) return;
  const holds = await withApiRetry(run, async () => {
    await releaseHolds(api, await listBackupHolds(api, signal), signal);
    return listRecoveries(api, signal);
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
    report: asSubsteps(id, report),
    startAfter: installed,
    stuckClasses: new Set<string>(),
  };
  const findCopyOf = async ({ backup, source, saved }: Recovery) => {
    if (source === undefined && isGivenUp({ saved })) return undefined;
    const copies = (await recovery.openCopies(backup))?.copies ?? [];
    return source === undefined ? findCopy(copies, saved) : copies.find(({ claim }) => claim === source);
  };
  const recover = async (group: readonly RecoveryHold[]) => {
    try {
      recovery.results.push(...(await recoverGroup({ ...session, findCopy: findCopyOf }, group)));
    } catch (error) {
      if (!isFailure(error)) throw error;
      recovery.failures.push({ holds: group, error });
      report({ type: "warning", message: notRestoredError(group, error).message });
    }
  };
  await runStep(report, { id, title: "Claims have their data" }, async () => {
    await withApiRetry(run, () => pods.during(() => mapLimit(groupHolds(holds), PARALLEL_GROUPS, recover)));
    const [restored, failed] = [
      recovery.results.filter(({ action }) => action !== "kept").length,
      recovery.failures.length,
    ];
    return {
      detail: `${holds.length} checked, ${restored} restored${failed === 0 ? "" : `, ${failed} failed`}`,
      incomplete: failed > 0,
    };
  });
}

/** The claims of one database belong together. Folders come first, because a driver may store its own data in one. */
function groupHolds(holds: readonly RecoveryHold[]): readonly (readonly RecoveryHold[])[] {
  const groups = new Map<string, RecoveryHold[]>();
  for (const hold of holds.toSorted((one, other) => rank(one) - rank(other))) {
    const key = findDatabase(hold.recovery.saved.claim.metadata) ?? `claim ${formatClaim(hold.claim)}`;
    groups.set(key, [...(groups.get(key) ?? []), hold]);
  }
  return [...groups.values()];
}

export function notRestoredError(
  group: readonly RecoveryHold[],
  cause: CastleError,
  reason = cause.message,
): CastleError {
  const claims = group.map(({ claim }) => formatClaim(claim)).toSorted();
  const fix = /^(?:backup\/|secrets\/|volume\/(?:disk-full|not-restored))/.test(cause.code)
    ? cause.hint
    : undefined;
  return new CastleError("volume/not-restored", {
    message: `The pods of ${claims.join(", ")} wait for their data. ${reason}`,
    hint: `${fix ?? `fix the cause, or use a new volume: castle volumes restore ${claims[0]} --class CLASS`}. Then run castle up. To go on without the backup's data, add the claim to backup.volumes.exclude`,
    details: { claims },
    cause,
  });
}

function rank({ recovery: { saved } }: RecoveryHold) {
  return saved.volume === undefined ? 1 : 0;
}
