import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import type { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { asSubsteps, runStep } from "../../../support/journal/step.ts";
import type { SavedClaim } from "../../../formats/backup/contents.ts";
import type { SaveRequest } from "./save-request.ts";
import { nameSaved, readDefinitions } from "../volumes/claims/definitions.ts";
import { listRecoveries } from "../volumes/holds.ts";
import { addStoredAccess } from "../location/access.ts";
import type { CastleContext } from "../../context/context.ts";
import { withApiRetry, withClusterApi } from "../../infrastructure/cluster-access.ts";
import { type Effect, findFolderSave, type SavedVolume } from "../../infrastructure/effects.ts";
import type { DrainingRun } from "../../node/drain/draining-run.ts";
import { toUnsavedFolder } from "./examine-folders.ts";
import { describeUnsaved, notSavedError, toObstacle } from "./not-saved.ts";
import type { StoppedClaims } from "./stopped-claims.ts";
import { takeBackup } from "../take/take-backup.ts";

interface Save {
  readonly claims: readonly string[];
  readonly isReplaced: boolean;
  readonly stopped: StoppedClaims;
  readonly effects: readonly Effect[];
}

const STEP = { id: "save", title: "Volumes saved" };

/**
 * Backs up these claims with every write, and leaves their pods stopped. Each hold records its claim's snapshot.
 * @returns `failed`: those that `--accept-data-loss` has given up. The others that are not `saved` had no data.
 * @throws CastleError volume/not-saved, lifecycle/drain-blocked; the pods then run again
 */
export async function saveVolumes(
  context: CastleContext,
  run: DrainingRun,
  save: Save,
): Promise<{ readonly saved: readonly SavedVolume[]; readonly failed: readonly string[] }> {
  const failed: string[] = [];
  const giveUp = (claims: readonly string[], error: CastleError) => {
    const unsaved = claims.map((name) => {
      const orphan = findFolderSave(save.effects, name);
      return orphan ? toUnsavedFolder(orphan, toObstacle(error)) : { ...toObstacle(error), name };
    });
    if (context.acceptsDataLoss !== true) throw notSavedError(context, unsaved, error);
    for (const message of describeUnsaved(unsaved)) run.report({ type: "warning", message });
    failed.push(...claims);
  };
  try {
    const { saved } = await runStep(run.report, STEP, () =>
      withClusterApi(run, (api) => takeSave(context, run, api, { ...save, giveUp })),
    );
    return { saved, failed };
  } catch (error) {
    const isExplained =
      !isFailure(error) || ["volume/not-saved", "lifecycle/drain-blocked"].includes(error.code);
    if (isExplained || context.acceptsDataLoss !== true) await save.stopped.release(save.claims);
    if (isExplained) throw error;
    giveUp(save.claims, error);
    return { saved: [], failed };
  }
}

async function takeSave(
  context: CastleContext,
  run: DrainingRun,
  api: KubernetesApi,
  {
    claims,
    isReplaced,
    stopped,
    effects,
    giveUp,
  }: Save & { giveUp: (claims: string[], error: CastleError) => void },
) {
  const { castle, signal, store } = run;
  const report = asSubsteps(STEP.id, run.report);
  const [all, holds] = await withApiRetry(run, () =>
    Promise.all([readDefinitions(api, signal), listRecoveries(api, signal)]),
  );
  const definitions: readonly SavedClaim[] = all.filter((one) => claims.includes(nameSaved(one)));
  const save: SaveRequest = {
    command: `castle ${run.verb}`,
    isReplaced,
    claims: claims.map((claim) => ({
      claim,
      definition: definitions.find((one) => nameSaved(one) === claim),
      orphan: findFolderSave(effects, claim),
      isWaiting: holds.some((hold) => formatClaim(hold.claim) === claim),
    })),
    stopPods: () => stopped.stop({ api, report, signal }, definitions),
    onFailure: (claim, error) => giveUp([claim], error),
  };
  const { include, ...rest } = castle.backup.volumes;
  const backup = {
    ...castle.backup,
    volumes: { ...rest, include: [...include, ...definitions.map(nameSaved)] },
  };
  const selecting = { ...run, report, castle: { ...castle, backup } };
  const { storage, name, taken, volumes } = await takeBackup(
    await addStoredAccess(context, store),
    { save },
    selecting,
  );
  const state = { backup: `${storage.description}/${name}`, taken: taken.toISOString() };
  const saved = (volumes?.held ?? []).map(({ claim, snapshot }) => ({ ...state, claim, snapshot }));
  await stopped.record(api, saved, { isLost: !isReplaced });
  return { saved, detail: saved.length === 0 ? "none has data" : state.backup };
}
