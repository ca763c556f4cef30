import type { CastleContext } from "../context/context.ts";
import { assertSecretsCurrent } from "../secrets/current-secrets.ts";
import { labNotRunningError } from "../hypervisor/lab.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { hasEffect } from "../infrastructure/effects.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import type { Change, Reviewed } from "./change.ts";
import { assertPlannable } from "./guards.ts";
import { waitForHypervisor } from "./hypervisor-guards.ts";
import { reviewPlan } from "./review.ts";
import { checkStore } from "./secrets.ts";
import { describeTrial } from "./successors.ts";
import { openVersionGuard } from "./version-guard.ts";

/**
 * Makes the command's plan, adds what it loses and what the guards refuse, and shows it. Changes nothing.
 * @param run undefined: the lab is not running
 */
export async function planAndCheck<P extends ChangePlan, T>(
  context: CastleContext,
  run: CastleRun | undefined,
  change: Change<P, T>,
  isDryRun = false,
): Promise<Reviewed<P>> {
  const { effects = [], secrets, targets, urgency } = change;
  const options = { ...run, needsNoNodes: secrets === "stored", isAdopting: hasEffect(effects, "take-over") };
  if (run !== undefined && urgency === undefined) await waitForHypervisor(run);
  const [checkVersions] = await Promise.all([
    // A change with a deadline does not wait for the nodes only to print a warning.
    openVersionGuard(context, urgency?.limits === undefined ? run : undefined, targets),
    checkStore(context, secrets, () => assertSecretsCurrent(context, options)),
  ]);
  if (run !== undefined) await assertPlannable(run, effects);
  await checkVersions(effects);

  const plan = await (run === undefined ? change.planWithoutLab?.() : change.plan(run));
  if (plan === undefined) throw await labNotRunningError(context);

  const all = [...plan.effects, ...effects];
  if (plan.isEmpty !== true) await checkVersions(all);
  const notes = [...(plan.notes ?? []), ...(isDryRun && run ? describeTrial(run, plan) : [])];
  const review = await reviewPlan(context, run, { ...plan, effects: all, notes });
  context.showPlan?.(review);
  return { plan, review };
}
