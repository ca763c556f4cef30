import { isFailure } from "../../support/errors/failure.ts";
import { quoteForShell } from "../../support/quote.ts";
import type { CastleContext } from "../context/context.ts";
import { type Effect, findRestore, hasEffect, type SavedVolume } from "../infrastructure/effects.ts";
import type { DrainingRun } from "../node/drain/draining-run.ts";
import { isReplacing } from "./plan-saves.ts";
import type { ChangeReview } from "./review.ts";
import { saveVolumes } from "./save-volumes.ts";
import { StoppedClaims } from "./stopped-claims.ts";

/** With these errors, the node is still in service. */
const NODE_STAYS = new Set(["lifecycle/drain-blocked", "lifecycle/storage-at-risk"]);

/**
 * Carries out the saves of a plan.
 * @param effects the agreed plan. Each saved claim that is to return gets a restore of its new snapshot there.
 * @param onSaved receives all that is saved so far, also by an interrupted command
 */
export function createSaves(
  context: CastleContext,
  run: DrainingRun,
  effects: Effect[],
  onSaved: (saved: readonly SavedVolume[]) => void,
) {
  const stopped = new StoppedClaims(run, effects);
  const saved: SavedVolume[] = [];

  const addReturn = (claim: string) => {
    const save = saved.find((one) => one.claim === claim);
    const planned = findRestore(effects, claim);
    // A volume without data gets what any lost one does.
    if (save === undefined) {
      if (planned === undefined) effects.push({ kind: "check-volume", claim });
      return;
    }
    if (planned !== undefined) effects.splice(effects.indexOf(planned), 1);
    const deferred = hasEffect(effects, "reconcile", "repair-members") ? {} : { deferred: true as const };
    effects.push({ kind: "restore-volume", ...save, ...deferred, ifEmpty: true, isSaved: true });
  };

  const addUndo = (one: SavedVolume): SavedVolume =>
    isReplacing(effects, one.claim)
      ? { ...one, undo: `castle volumes restore ${one.claim} --from ${quoteForShell(one.backup)}` }
      : one;

  /** @returns the effects that it has added */
  const save = async (review: ChangeReview): Promise<readonly Effect[]> => {
    const before = new Set(effects);
    const all = review.effects.flatMap((one) => (one.kind === "save-volume" ? one.claim : []));
    saved.push(...(review.saved ?? []));
    for (const isReplaced of [true, false]) {
      const claims = all.filter((claim) => isReplacing(effects, claim) === isReplaced);
      if (claims.length === 0) continue;
      saved.push(...(await saveVolumes(context, run, { claims, isReplaced, stopped })));
      if (!isReplaced) claims.forEach(addReturn);
    }
    if (saved.length > 0) onSaved(saved.map(addUndo));
    return effects.filter((effect) => !before.has(effect));
  };

  /** A restore takes over the holds of the claims that it writes, so those that are left belong to untouched volumes. */
  const releaseReplaced = () =>
    stopped.release(stopped.claims.filter((claim) => isReplacing(effects, claim)));

  const releaseAfter = async (error: unknown): Promise<never> => {
    await (isFailure(error) && NODE_STAYS.has(error.code) ? stopped.release() : releaseReplaced());
    throw error;
  };

  return { save, stopped, releaseReplaced, releaseAfter };
}
