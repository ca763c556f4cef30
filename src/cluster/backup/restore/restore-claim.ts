import { isFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { known } from "../../../spec/known.ts";
import { TemporaryPods } from "../volumes/claims/temporary-pods.ts";
import { isSameClaim } from "../../volumes/names.ts";
import { notRestoredError } from "./recover-claims.ts";
import { recoverGroup } from "./recover-group.ts";
import type { RecoveryRun } from "./recovery-run.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { createBarePods } from "../volumes/bare-pods.ts";
import { nameSaved } from "../volumes/claims/definitions.ts";
import {
  FOLDER_RESTORE_COMMAND,
  listHolds,
  placeRecoveries,
  releaseHolds,
  toRecoveryHold,
} from "../volumes/holds.ts";
import type { Recovery } from "../../../formats/cluster/hold.ts";
import type { VolumeRestore } from "./place-volumes.ts";
import type { ClaimRestore } from "./resolve-request.ts";

const CLEANUP_TIMEOUT_MS = 15_000;

/** If this fails before it has changed a volume, the pods start again. Otherwise they wait for the next run, or `castle up`. */
export async function restoreClaim(
  run: RecoveryRun,
  api: KubernetesApi,
  plan: ClaimRestore,
): Promise<VolumeRestore> {
  const { recovery, signal } = run;
  const earlier = await listHolds(api, signal);
  const findEarlier = ({ saved }: Recovery) =>
    earlier.find((hold) => hold.recovery !== undefined && isSameClaim(hold.claim, saved.claim.metadata))
      ?.recovery;
  // An overlapping claim that is waiting for its own data keeps waiting.
  const recoveries = plan.recoveries
    .filter((one) => one.snapshot !== undefined || findEarlier(one) === undefined)
    .map((one) => {
      const { pods, save, isSwapping } = findEarlier(one) ?? {};
      return { ...one, pods, save, isSwapping };
    });
  const holds = recoveries.map(toRecoveryHold);
  // A restore of a data disk's folder that was killed after its save has left two holds. This run takes over from both.
  const superseded = earlier.filter(
    ({ claim, command }) =>
      command.startsWith(FOLDER_RESTORE_COMMAND) && holds.some((hold) => isSameClaim(hold.claim, claim)),
  );
  const wasRunning = (one: Recovery) =>
    findEarlier(one) === undefined || run.stopped?.claims.includes(nameSaved(one.saved)) === true;
  let isUntouched = plan.replaced && recoveries.every(wasRunning);
  const pods = new TemporaryPods({ api, signal }, "restore");
  const onSwap = () => void (isUntouched = false);
  const session = {
    ...run,
    api,
    pods,
    findCopy: known(recovery).findCopy,
    bystanders: recoveries.flatMap(({ saved, snapshot }) => (snapshot === undefined ? nameSaved(saved) : [])),
    isGivenUp: () => false,
    stuckClasses: new Set<string>(),
    onSwap,
  };
  const results = await placeRecoveries(api, recoveries, signal)
    .then(() => releaseHolds(api, superseded, signal))
    .then(() => pods.during(() => recoverGroup(session, holds)))
    .catch(async (error: unknown) => {
      if (!isUntouched) throw isFailure(error) ? notRestoredError(holds, error) : error;
      const cleanup = { ...run, api, signal: AbortSignal.timeout(CLEANUP_TIMEOUT_MS) };
      await releaseHolds(api, holds, cleanup.signal, () => createBarePods(cleanup, holds));
      if (!isFailure(error)) throw error;
      throw new CastleError(error.code, {
        message: `${formatClaim(plan.claim)} keeps its data. ${error.message}`,
        hint:
          error.hint ??
          `fix the cause, or use a new volume: castle volumes restore ${plan.recoveries[0]?.source} --class CLASS`,
        cause: error,
      });
    });
  recovery?.results.push(...results);
  const result = results.find(({ claim }) => isSameClaim(claim, plan.claim)) ?? results[0];
  if (result !== undefined && result.action !== "kept") return result;
  throw new CastleError("volume/in-use", {
    message: `${formatClaim(plan.claim)} was created, but its volume already has data, which was kept`,
    hint: "to replace that data, run the same command again",
  });
}
