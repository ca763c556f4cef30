import { isDeepStrictEqual } from "node:util";
import type { CastleContext } from "../context/context.ts";
import { collectProblems } from "../hypervisor/preflight.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { describeEffects, type Effect, findRestore } from "../infrastructure/effects.ts";
import { runForCastle } from "../node/spec-edit.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import { findDifferences } from "./differences.ts";
import { findRefusals } from "./guards.ts";
import { findLosses, type Losses } from "../backup/loss/losses.ts";
import { assertBackupsListable } from "../backup/loss/lost-disks.ts";
import { findReturningClaims } from "../backup/restore/returning-claims.ts";
import { planSaves } from "../backup/save/plan-saves.ts";
import { describeBackupAges } from "../backup/loss/backup-ages.ts";
import { reviewValues } from "./values.ts";
import type { ChangeReview } from "../plan/change-review.ts";

/**
 * Adds what the plan loses, and what the guards refuse. Changes nothing.
 * @param run undefined: the lab is not running, so there is nothing that a guard could read
 */
export async function reviewPlan(
  context: CastleContext,
  run: CastleRun | undefined,
  plan: ChangePlan,
): Promise<ChangeReview> {
  const existing = run && plan.before ? runForCastle(run, { castle: plan.before }) : run;
  const losing = findLosses(context, existing, plan);
  const [guarded, losses, data, unlistable, values, lacks = { notes: [], effects: [] }] = await Promise.all([
    existing === undefined ? (plan.refusals ?? []) : findRefusals(existing, plan),
    losing,
    losing.then((found) => reviewData(context, existing, plan, found)),
    collectProblems(() => existing && assertBackupsListable(context, existing, plan.effects)),
    reviewValues(context, existing, plan.isEmpty === true ? [] : plan.effects),
    existing && findDifferences(existing, plan),
  ]);
  const differences = [...lacks.notes, ...(data.differences ?? [])];
  const lost = describeEffects(data.losses.filter(({ kind }) => kind !== "orphan-volume")).join(", and ");
  const refusals = [
    ...guarded,
    ...losses.refusals,
    ...data.refusals,
    ...unlistable,
    ...(lost !== "" && plan.refuseLoss ? [plan.refuseLoss(lost)] : []),
  ];
  return {
    ...values,
    effects: [...plan.effects, ...data.losses, ...data.effects, ...values.effects, ...lacks.effects].filter(
      (effect, index, all) => all.findIndex((other) => isDeepStrictEqual(effect, other)) === index,
    ),
    refusals: [...new Map(refusals.map((refusal) => [refusal.message, refusal])).values()],
    notes: [...(plan.notes ?? []), ...losses.notes, ...data.notes, ...values.notes, ...lacks.notes],
    alternatives: data.alternatives ?? [],
    ...(data.saved?.length && { saved: data.saved }),
    ...(differences.length > 0 && { differences }),
  };
}

/** What is saved, what returns, and the `losses` that remain. */
async function reviewData(
  context: CastleContext,
  run: CastleRun | undefined,
  plan: ChangePlan,
  found: Losses,
): Promise<ChangeReview & { readonly losses: readonly Effect[] }> {
  const saves = await planSaves(context, run, plan, found);
  const all = [...plan.effects, ...found.effects, ...saves.effects];
  const restores = await findReturningClaims(context, run, all, found.volumes);
  const losses = found.effects.filter((one) => one.kind !== "lose-volume" || !saves.safe.includes(one.claim));
  const unsaved = [...plan.effects, ...losses].flatMap((one) =>
    one.kind === "lose-volume" && findRestore(restores.effects, one.claim) === undefined ? one.claim : [],
  );
  const advice = found.newer
    .filter((claim) => !saves.safe.includes(claim))
    .map((claim) => `If a newer backup has ${claim}: castle volumes restore ${claim}.`);
  return {
    ...restores,
    losses,
    saved: saves.saved,
    effects: [...saves.effects, ...restores.effects],
    refusals: saves.refusals,
    notes: [...advice, ...saves.notes, ...restores.notes, ...(await describeBackupAges(context, unsaved))],
  };
}
