import { readGivenKeys } from "../../clients/secrets/own-keys.ts";
import type { CastleContext } from "../context/context.ts";
import { findTalosctl } from "../tools/programs.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type Effect, hasEffect, isDestructive, selectAffected } from "../infrastructure/effects.ts";
import { saveOwnKeys } from "../platform/sops-secret.ts";
import { type Agreement, subtractEffects } from "./agreement.ts";
import { followHosts } from "../backup/lineage/lineage.ts";
import { noteRestores } from "../backup/restore/backup-copies.ts";
import {
  checkScheduleAccess,
  confirmScheduleEarly,
  updateScheduleAfter,
} from "../backup/schedule/update-schedule.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import type { Change, Reviewed } from "./change.ts";
import { assertClaimsRestored, createRecovery } from "../backup/restore/claim-recovery.ts";
import type { ChangeReview } from "../plan/change-review.ts";
import { reviewPlan } from "./review.ts";
import { createSaves } from "../backup/save/run-saves.ts";
import { withSavedSecrets } from "./secrets.ts";
import { trySuccessors } from "./successors.ts";
import { saveLiteralsBeforeLoss } from "./values.ts";
import { CONFIGURING, openVersionGuard } from "./version-guard.ts";
import { recordStop, recordVolumes, recordWipe } from "../backup/loss/volume-record.ts";
import type { ScheduleAccess } from "../../formats/secrets/backup-access.ts";
import type { Secret } from "../../support/secret.ts";

type Agreed<P> = Reviewed<P> & PreparedChange & { readonly ask: Agreement };

export interface PreparedChange {
  readonly keys: readonly Secret[];
  readonly schedule: { readonly access: ScheduleAccess | undefined } | undefined;
}

/** Reads what the change needs from this machine, so that a missing key is reported before the lock is taken. */
export async function prepareChange<P extends ChangePlan, T>(
  context: CastleContext,
  change: Change<P, T>,
): Promise<PreparedChange> {
  await change.prepare?.();
  const changesPlatform = change.overwrite !== undefined && context.castle.gitops !== undefined;
  return {
    keys: changesPlatform ? await readGivenKeys(context) : [],
    schedule: change.needsSchedule === true ? { access: await checkScheduleAccess(context) } : undefined,
  };
}

/** Saves what the change could lose, calls the command's `apply`, and records what has changed. */
export async function applyChange<P extends ChangePlan, T>(
  context: CastleContext,
  locked: CastleRun,
  change: Change<P, T>,
  agreed: Agreed<P>,
): Promise<T> {
  const { run, claims, saves, checkVersions } = openChangeRun(context, locked, change, agreed);
  const { effects } = run;
  // A missing talosctl must not stop a change halfway.
  if (hasEffect(effects, ...CONFIGURING, "rotate", "repair-members", "take-over"))
    await findTalosctl(context, context.castle);
  await trySuccessors(run, agreed.plan);
  await saveOwnKeys(run, agreed.keys);
  await saveLiteralsBeforeLoss(run, effects);
  if (change.urgency?.limits === undefined && hasEffect(effects, "shut-down")) {
    const { nodes } = run.castle;
    const isTotal = selectAffected(nodes, effects, "shut-down").length === nodes.length;
    await (isTotal ? recordStop(run) : recordVolumes(run));
  }
  if (agreed.plan.savesLater !== true) await run.save();
  await followHosts(run, effects);
  if (hasEffect(effects, "delete-etcd")) await recordWipe(run);
  await claims.hold(effects);

  const apply = () =>
    change
      .apply(run, agreed.plan)
      .catch(saves.releaseAfter)
      .catch((error: unknown) => claims.explain(error, saves.stopped));
  const result = await withSavedSecrets(context, run, change.secrets, apply);
  await saves.releaseReplaced();

  await Promise.all([
    updateScheduleAfter({ ...context, report: run.report, signal: run.signal }, run, agreed.schedule),
    hasEffect(effects, "reconcile", "take-over", "start", "restart") && recordVolumes(run),
    noteRestores(context, run),
    // Only for the warning: these nodes were off before.
    hasEffect(effects, "start") && checkVersions([]),
  ]);
  assertClaimsRestored(run.recovery, effects);
  return result;
}

/** The run's `effects` grow if the command finds more to do, such as a node that an upgrade has to replace. */
function openChangeRun<P extends ChangePlan, T>(
  context: CastleContext,
  opened: CastleRun,
  change: Change<P, T>,
  { review, ask, schedule }: Agreed<P>,
) {
  const locked = { ...opened, confirm: change.confirm };
  const effects = [...review.effects];
  let shown = review;
  const show = (changes: Partial<ChangeReview>) => context.showPlan?.((shown = { ...shown, ...changes }));
  const agree = (added: ChangeReview) => {
    if (added.effects.some(isDestructive)) show({ effects: [...shown.effects, ...added.effects] });
    return ask(added);
  };
  const saves = createSaves(context, locked, effects, { onSaved: (saved) => show({ saved }), agree });
  const claims = createRecovery(context, locked, effects, agree);
  const checkVersions = async (checked: readonly Effect[]) =>
    (await openVersionGuard(context, locked, change.targets))(checked);
  const recheck = async () => {
    await checkVersions(effects);
    if (schedule !== undefined) await confirmScheduleEarly(locked, schedule.access);
  };
  const extendPlan = async (more: readonly Effect[]) => {
    if (subtractEffects(more, effects).length === 0) return;
    const added = { effects: [...(change.effects ?? []), ...more], finishes: () => true };
    await checkVersions(added.effects);
    const found = await reviewPlan(context, locked, added);
    const fresh = subtractEffects(found.effects, effects);
    effects.push(...fresh);
    show({ effects: [...shown.effects, ...fresh], refusals: found.refusals });
    await ask(found);
    await trySuccessors(locked, added);
    await claims.hold([...found.effects, ...(await saves.save(found))]);
  };
  const save = async () => void (await saves.save(review));
  const { saved, stopped } = saves;
  return {
    run: { ...locked, effects, recheck, extendPlan, save, saved, stopped, recovery: claims.recovery },
    claims,
    saves,
    checkVersions,
  };
}
