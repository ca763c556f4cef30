import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { quoteForShell } from "../../../support/quote.ts";
import type { CastleContext } from "../../context/context.ts";
import {
  type Effect,
  findFolderSave,
  findRestore,
  hasEffect,
  type SavedVolume,
} from "../../infrastructure/effects.ts";
import type { DrainingRun } from "../../node/drain/draining-run.ts";
import { findFormerClaim } from "../../volumes/orphaned-folders.ts";
import { describeBackupAges } from "../loss/backup-ages.ts";
import { isReplacing } from "./plan-saves.ts";
import type { ChangeReview } from "../../plan/change-review.ts";
import { saveVolumes } from "./save-volumes.ts";
import { StoppedClaims } from "./stopped-claims.ts";

/** With these errors, the node is still in service. */
const NODE_STAYS = new Set(["lifecycle/drain-blocked", "lifecycle/storage-at-risk"]);

interface SaveListeners {
  /** Receives all that is saved so far, also by an interrupted command. */
  readonly onSaved: (saved: readonly SavedVolume[]) => void;
  /** Shows what the plan could not know, and asks if that is a loss. */
  readonly agree: (review: ChangeReview) => Promise<void>;
}

export interface Saves {
  readonly save: (review: ChangeReview) => Promise<readonly Effect[]>;
  readonly saved: readonly SavedVolume[];
  readonly stopped: StoppedClaims;
  readonly releaseReplaced: () => Promise<void>;
  readonly releaseAfter: (error: unknown) => Promise<never>;
}

/**
 * Carries out the saves of a plan.
 * @param effects the agreed plan. Each saved claim that is to return gets a restore of its new snapshot there.
 */
export function createSaves(
  context: CastleContext,
  run: DrainingRun,
  effects: Effect[],
  { onSaved, agree }: SaveListeners,
): Saves {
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

  // A repeated restore may also save what its first run has written.
  const addUndo = (one: SavedVolume): SavedVolume =>
    one === saved.find(({ claim }) => claim === one.claim) && isReplacing(effects, one.claim)
      ? { ...one, undo: formatUndoCommand(one, effects) }
      : one;

  /** The plan has promised every write of these claims. */
  const announceUnsaved = async (planned: readonly Effect[], failed: readonly string[]) => {
    const unsaved = planned.flatMap((one) =>
      one.kind === "save-volume" && saved.every(({ claim }) => claim !== one.claim) ? one : [],
    );
    const lost = unsaved.filter(({ claim }) => failed.includes(claim));
    const gone = unsaved.flatMap(({ claim }) =>
      failed.includes(claim) || isReplacing(effects, claim) ? [] : claim,
    );
    const notes = [
      ...(gone.length === 0 ? [] : [`There was no data of ${gone.join(", ")} to save.`]),
      ...(await describeBackupAges(context, [...gone, ...lost.map(({ claim }) => claim)])),
    ];
    // The plan already says what happens to a claim that gets older data.
    const losses = lost.flatMap((one): Effect[] =>
      isReplacing(effects, one.claim) ? [] : [{ ...one, kind: "lose-volume" }],
    );
    await agree({ effects: losses, notes, differences: notes, refusals: [] }).catch(
      async (error: unknown) => {
        await stopped.release();
        throw error;
      },
    );
  };

  /** @returns the effects that it has added */
  const save = async (review: ChangeReview): Promise<readonly Effect[]> => {
    const before = new Set(effects);
    const all = review.effects.flatMap((one) =>
      one.kind === "save-volume" || one.kind === "save-folder" ? one.claim : [],
    );
    saved.push(...(review.saved ?? []));
    const failed: string[] = [];
    for (const isReplaced of [true, false]) {
      const claims = all.filter((claim) => isReplacing(effects, claim) === isReplaced);
      if (claims.length === 0) continue;
      const result = await saveVolumes(context, run, { claims, isReplaced, stopped, effects });
      saved.push(...result.saved);
      failed.push(...result.failed);
      if (!isReplaced) claims.forEach(addReturn);
    }
    if (saved.length > 0) onSaved(saved.map(addUndo));
    await announceUnsaved(review.effects, failed);
    return effects.filter((effect) => !before.has(effect));
  };

  /** A restore takes over the holds of the claims that it writes, so those that are left belong to untouched volumes. */
  const releaseReplaced = () =>
    stopped.release(stopped.claims.filter((claim) => isReplacing(effects, claim)));

  const releaseAfter = async (error: unknown): Promise<never> => {
    await (isFailure(error) && NODE_STAYS.has(error.code) ? stopped.release() : releaseReplaced());
    throw error;
  };

  return { save, saved, stopped, releaseReplaced, releaseAfter };
}

function formatUndoCommand({ claim, backup }: SavedVolume, effects: readonly Effect[]): string {
  const former = findFormerClaim(findFolderSave(effects, claim)?.folder ?? "");
  const target = former === undefined ? "" : ` --as ${formatClaim(former)}`;
  return `castle volumes restore ${claim} --from ${quoteForShell(backup)}${target}`;
}
