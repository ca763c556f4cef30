import { type CastleContext, labFoldersFor } from "../../cluster/context/context.ts";
import { checkSecrets } from "../../cluster/secrets/current-secrets.ts";
import { assertLabReadable } from "../../cluster/hypervisor/lab.ts";
import { ensureTerraform } from "../../cluster/hypervisor/prerequisites.ts";
import { needsTerraform } from "../../cluster/tools/programs.ts";
import {
  assertConfigsValid,
  assertNoMistakes,
  validateConfigsIfPossible,
} from "../../cluster/config/validate-configs.ts";
import type { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { readKeptDisks } from "../../lab/kept-data.ts";
import { assertNoCaRotation } from "../../cluster/infrastructure/ca-rotation.ts";
import { listLabDifferences } from "../../cluster/infrastructure/lab.ts";
import { omitMissingImages } from "../../cluster/platform/missing-images.ts";
import { listCreations, planUp } from "../../cluster/up/effects.ts";
import { type CastlePlan, hasChanges, planCastle, planNewCastle } from "../../cluster/up/plan.ts";
import { assertScheduleHasKey } from "../../cluster/backup/schedule/update-schedule.ts";
import { inspectCastle, type OpenedRun } from "../../cluster/change/change-castle.ts";
import type { ChangeReview } from "../../cluster/plan/change-review.ts";
import { reviewPlan } from "../../cluster/change/review.ts";
import { reviewValues } from "../../cluster/change/values.ts";
import { waitForHypervisor } from "../../cluster/change/hypervisor-guards.ts";
import { assertVersionsAllowed, openVersionGuard } from "../../cluster/change/version-guard.ts";
import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { assertValuesSet } from "../../spec/locked-files.ts";
import { notes } from "../../spec/notes.ts";
import { warnings, type SpecWarning } from "../../spec/warnings.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { Effect, ShownPlan } from "../../cluster/infrastructure/effects.ts";

export interface PlanRequest extends Pick<ChangeFlags, "ignoreBudgets"> {
  readonly installTools: boolean;
  /** Set for `castle up --dry-run`. */
  readonly dryRun?: boolean;
}

const RECONCILE = { kind: "reconcile" } as const;

export interface PlanResult {
  /** The spec that was compared. */
  readonly castle: Castle;
  readonly plan: CastlePlan;
  readonly labMissing: boolean;
  readonly differs: boolean;
  /** The effects on claims. */
  readonly volumes: readonly Effect[];
  /** The changes of the values that patches refer to. */
  readonly values: ShownPlan;
  readonly warnings: readonly SpecWarning[];
  readonly notes: readonly string[];
  /** What a lab only simulates. */
  readonly standIns: readonly string[];
}

/** `castle plan` and `castle up --dry-run`. */
export async function runPlan(
  context: CastleContext,
  { installTools, ignoreBudgets, dryRun = false }: PlanRequest,
): Promise<PlanResult> {
  const { castle, report } = context;
  // `castle plan` only reads, so it needs no consent to an untested release. A dry run refuses as `castle up` does.
  const effects = dryRun ? [RECONCILE] : [];
  assertVersionsAllowed(context, { effects });
  assertValuesSet(castle);
  assertNoMistakes(context);
  await checkSecrets(context, { isBrief: false });
  const lab = getLab(castle)?.lab;
  // A lab that is not up is planned without Terraform.
  if (needsTerraform(castle) && (installTools || lab === undefined))
    await ensureTerraform(context, installTools);
  if (lab === undefined) await assertConfigsValid(context);
  if (dryRun) await assertScheduleHasKey(context);
  const unchecked = lab === undefined ? [] : await validateConfigsIfPossible(context);
  return inspectCastle(context, { overwrite: false }, async (opened) => {
    if (opened !== undefined) await waitForHypervisor(opened);
    await (await openVersionGuard(context, opened))(effects);
    const values = { ...(await reviewValues(context, opened, [RECONCILE])), refusals: [] };
    const finish = (planned: Castle, plan: CastlePlan, volumes: readonly Effect[] = []) => ({
      castle: planned,
      plan,
      labMissing: opened === undefined,
      differs: opened === undefined || volumes.length > 0 || hasChanges(plan),
      volumes,
      values,
      warnings: [...warnings(planned), ...unchecked],
      notes: [...(plan.machines.notes ?? []), ...notes(planned)],
      standIns: lab === undefined ? [] : listLabDifferences(planned),
    });
    if (opened === undefined) {
      const folders = labFoldersFor(context, lab ?? castle.name);
      await assertLabReadable(context, folders).catch(({ message }: Error) =>
        report({ type: "warning", message }),
      );
      const kept = lab === undefined ? [] : await readKeptDisks(folders, castle.name);
      context.showPlan?.({
        ...values,
        effects: [...listCreations(castle.nodes), RECONCILE, ...values.effects],
      });
      return finish(castle, planNewCastle(castle, kept));
    }
    const run = await omitMissingImages(opened);
    const step = { id: "plan", title: "Configuration compared with hypervisor and nodes" };
    const { plan, volumes } = await runStep(report, step, async () => {
      const review = await reviewUp(context, { ...opened, ignoredBudgets: ignoreBudgets });
      const {
        refusals: [refusal],
        differences = [],
      } = review;
      const volumes = review.effects.filter((effect) => "claim" in effect);
      // Until the rotation has finished, the nodes cannot be compared with the stored CAs.
      if (refusal?.code === "lifecycle/unfinished") await assertNoCaRotation(run);
      const compared = await planCastle(run).catch((error: unknown) => {
        // `up` would not get as far as this failure.
        throw isFailure(error) ? (refusal ?? error) : error;
      });
      const remarked = [...(compared.machines.notes ?? []), ...(dryRun ? [] : differences)];
      const plan = addRefusal({ ...compared, machines: { ...compared.machines, notes: remarked } }, refusal);
      return { plan, volumes, detail: hasChanges(plan) || volumes.length > 0 ? "differs" : "no changes" };
    });
    return finish(run.castle, plan, volumes);
  });
}

/** The same plan and guards as in `castle up`. */
async function reviewUp(context: CastleContext, run: OpenedRun): Promise<ChangeReview> {
  const plan = await planUp(run);
  const review = await reviewPlan(context, run, { ...plan, effects: [...plan.effects, RECONCILE] });
  context.showPlan?.(review);
  return review;
}

/** Adds a guard's refusal, unless the comparison already explains why `up` would stop. */
function addRefusal(plan: CastlePlan, refusal: CastleError | undefined): CastlePlan {
  const { machines, faults } = plan;
  if (refusal === undefined || machines.refusal !== undefined || faults.length > 0) return plan;
  const reason = [refusal.message, refusal.hint ?? []].flat().join("; ");
  return { ...plan, machines: { ...machines, refusal: reason, clean: false } };
}
