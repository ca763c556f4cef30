import type { CastleContext } from "../context/context.ts";
import { assertSecretsCurrent, fetchSecrets } from "../context/current-secrets.ts";
import { findInfrastructure } from "../context/infrastructure.ts";
import { labNotRunningError } from "../context/lab.ts";
import { validateConfigsIfPossible } from "../context/validate-configs.ts";
import type { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type Effect, hasEffect, isDestructive } from "../infrastructure/effects.ts";
import { withScratchLedger } from "../infrastructure/home.ts";
import { saveOwnKeys } from "../platform/sops-secret.ts";
import type { ChangePlan } from "./change-plan.ts";
import type { RecoveryRun } from "../backup/recovery/recovery-run.ts";
import { readGivenKeys } from "../../clients/secrets/own-keys.ts";
import { createAgreement, subtractEffects } from "./agreement.ts";
import { checkScheduleAccess, confirmScheduleEarly, updateScheduleAfter } from "./backup-schedule.ts";
import { changeCastle, changeCastleUrgently, inspectCastle, type Urgency } from "./change-castle.ts";
import { noteRestores } from "./backup-copies.ts";
import { assertClaimsRestored, createRecovery } from "./claim-recovery.ts";
import { assertPlannable } from "./guards.ts";
import { type ChangeReview, reviewPlan } from "./review.ts";
import { checkStore, withSavedSecrets } from "./secrets.ts";
import { saveLiteralsBeforeLoss } from "./values.ts";
import { recordVolumes } from "./volume-record.ts";
import {
  assertVersionsAllowed,
  CONFIGURING,
  openVersionGuard,
  type VersionedChange,
} from "./version-guard.ts";
import { findTalosctl } from "../context/programs.ts";

export interface ChangeFlags {
  readonly dryRun: boolean;
  /** Undefined: the command has no --yes. It then asks only under the lock, and only before it destroys something. */
  readonly yes?: boolean | undefined;
  /** Milliseconds that a single wait may take, such as a node's boot. */
  readonly timeout?: number | undefined;
  readonly ignoreBudgets?: readonly string[] | undefined;
}

export interface Planner<P extends ChangePlan> extends VersionedChange {
  /** For the journal, the lock, and messages. No check depends on it. */
  readonly verb: string;
  /** Replace manual changes in the GitOps repository; undefined if the operation does not touch the platform. */
  readonly overwrite?: boolean | undefined;
  /** For a change that must also work without the lock, and with outdated secrets. */
  readonly urgency?: Urgency;
  /** It also works on nodes that refuse the credentials. */
  readonly needsNoNodes?: boolean;
  /** It only needs the talosconfig and the kubeconfig to be current, and stores no secret. */
  readonly needsOnlyAccess?: boolean;
  /** Only reads. It may be called twice: for the question, and under the lock. */
  readonly plan: (run: CastleRun) => Promise<P>;
  /** For a command that starts a lab. Without it, a lab that is not running is an error. */
  readonly planWithoutLab?: () => Promise<P> | P;
}

export interface GuardedChange<P extends ChangePlan, T> extends Planner<P> {
  /** The refusals that a dry run returns in its review. It throws the others, like a real run. */
  readonly reports?: (refusal: CastleError) => boolean;
  /** Runs before the lock is taken, once the user has agreed. */
  readonly prepare?: () => Promise<unknown>;
  /** The plan is checked before `prepare` and the lock, even if nobody is asked. */
  readonly checksFirst?: boolean;
  /** For the questions that come up while it runs. */
  readonly confirm?: CastleRun["confirm"];
  /** It fails if the backup schedule cannot be updated. Otherwise that is a warning: a repair must not depend on S3. */
  readonly needsSchedule?: boolean;
  readonly apply: (run: RecoveryRun, plan: P) => Promise<T>;
}

export interface Reviewed<P> {
  readonly plan: P;
  readonly review: ChangeReview;
}

/** `done` is false after a dry run, and if there was nothing to do. */
export type ChangeOutcome<P, T> = Reviewed<P> &
  ({ readonly done: true; readonly result: T } | { readonly done: false; readonly result?: undefined });

/**
 * The path of every command that changes a cluster: it plans, checks, asks, and only then acts. A dry run is the first
 * two steps. The plan that is applied is always made under the cluster's lock, and the user is asked again if it destroys
 * more than they have agreed to.
 * @throws CastleError the first refusal; lifecycle/needs-yes
 */
export async function runChange<P extends ChangePlan, T>(
  context: CastleContext,
  flags: ChangeFlags,
  change: GuardedChange<P, T>,
): Promise<ChangeOutcome<P, T>> {
  const { verb, overwrite, confirm, urgency } = change;
  assertVersionsAllowed(context, change);
  if (urgency === undefined) await checkStore(context, change, fetchSecrets(context));
  if (flags.dryRun) {
    if (overwrite !== undefined) await validateConfigsIfPossible(context);
    const previewed = await previewChange(context, flags, change);
    const [refusal] = previewed.review.refusals;
    if (refusal !== undefined && change.reports?.(refusal) !== true) throw refusal;
    return { ...previewed, done: false };
  }
  const agree = createAgreement(context, flags.yes);
  const isRunning = (await findInfrastructure(context)) !== undefined;
  // Taking the lock starts a lab that is not running.
  if (flags.yes === false || change.checksFirst === true || !isRunning) {
    const previewed = await previewChange(context, flags, change);
    await agree(previewed.review, previewed.plan.question);
    if (previewed.plan.isEmpty === true) return { ...previewed, done: false };
  }
  await change.prepare?.();
  const keys =
    overwrite !== undefined && context.castle.gitops !== undefined ? await readGivenKeys(context) : [];
  const schedule = change.needsSchedule === true ? { access: await checkScheduleAccess(context) } : undefined;
  const act = async (opened: CastleRun): Promise<ChangeOutcome<P, T>> => {
    const locked = addFlags(opened, flags, verb);
    const { plan, review } = await withScratchLedger(locked.home, (home) =>
      planAndReview(context, { ...locked, home }, change),
    );
    await agree(review, plan.question);
    if (plan.isEmpty === true) return { plan, review, done: false };
    const effects = [...review.effects];
    // A missing talosctl must not stop a change halfway.
    if (hasEffect(effects, ...CONFIGURING, "rotate", "repair-members", "take-over"))
      await findTalosctl(context, context.castle);
    const claims = createRecovery(context, locked, effects, (added) => {
      if (added.effects.some(isDestructive))
        context.showPlan?.({ ...review, effects: [...effects, ...added.effects] });
      return agree(added);
    });
    const recheckVersions = async (checked: readonly Effect[] = effects) =>
      (await openVersionGuard(context, locked, change.targets))(checked);
    const extendPlan = async (more: readonly Effect[]) => {
      if (subtractEffects(more, effects).length === 0) return;
      const added = { effects: [...(change.effects ?? []), ...more], finishes: () => true };
      await recheckVersions(added.effects);
      const found = await reviewPlan(context, locked, added);
      effects.push(...subtractEffects(found.effects, effects));
      context.showPlan?.({ ...review, effects, refusals: found.refusals });
      await agree(found);
      await claims.hold(found.effects);
    };
    const run = {
      ...locked,
      effects,
      extendPlan,
      recheck: async () => {
        await recheckVersions();
        if (schedule !== undefined) await confirmScheduleEarly(locked, schedule.access);
      },
      recovery: claims.recovery,
    };
    await saveOwnKeys(run, keys);
    await saveLiteralsBeforeLoss(run, effects);
    if (urgency?.limits === undefined && hasEffect(effects, "shut-down")) await recordVolumes(run);
    await claims.hold(effects);
    const apply = () => change.apply(run, plan).catch(claims.explain);
    const result = await (urgency === undefined ? withSavedSecrets(context, run, change, apply) : apply());
    await Promise.all([
      updateScheduleAfter({ ...context, report: run.report, signal: run.signal }, run, schedule),
      hasEffect(effects, "reconcile", "take-over", "start", "restart") && recordVolumes(run),
      noteRestores(context, run),
      // Only for the warning: these nodes were off before.
      hasEffect(effects, "start") && recheckVersions([]),
    ]);
    assertClaimsRestored(run.recovery, effects);
    return { plan, review, done: true, result };
  };
  return urgency === undefined
    ? changeCastle(context, { verb, overwrite, confirm, timeout: flags.timeout }, act)
    : changeCastleUrgently(context, verb, urgency, act);
}

/** Plans and checks without a lock. */
export function previewChange<P extends ChangePlan>(
  context: CastleContext,
  flags: Omit<ChangeFlags, "dryRun">,
  planner: Planner<P>,
): Promise<Reviewed<P>> {
  return inspectCastle(context, { overwrite: planner.overwrite, needsTools: false }, (run) =>
    planAndReview(context, run && addFlags(run, flags, planner.verb), planner),
  );
}

function addFlags(run: CastleRun, flags: Omit<ChangeFlags, "dryRun">, verb: string): CastleRun {
  return { ...run, verb, timeout: flags.timeout ?? run.timeout, ignoredBudgets: flags.ignoreBudgets };
}

async function planAndReview<P extends ChangePlan>(
  context: CastleContext,
  run: CastleRun | undefined,
  { effects = [], urgency, needsNoNodes, ...planner }: Planner<P>,
): Promise<Reviewed<P>> {
  const options = { ...run, needsNoNodes, isAdopting: hasEffect(effects, "take-over") };
  const [checkVersions] = await Promise.all([
    // A change with a deadline does not wait for the nodes only to print a warning.
    openVersionGuard(context, urgency?.limits === undefined ? run : undefined, planner.targets),
    urgency === undefined && checkStore(context, planner, assertSecretsCurrent(context, options)),
  ]);
  if (run !== undefined) await assertPlannable(run, effects);
  await checkVersions(effects);
  const plan = await (run === undefined ? planner.planWithoutLab?.() : planner.plan(run));
  if (plan === undefined) throw await labNotRunningError(context);
  if (plan.isEmpty !== true) await checkVersions([...plan.effects, ...effects]);
  const review = await reviewPlan(context, run, { ...plan, effects: [...plan.effects, ...effects] });
  context.showPlan?.(review);
  return { plan, review };
}
