import type { CastleContext } from "../context/context.ts";
import { fetchSecrets } from "../secrets/current-secrets.ts";
import { findInfrastructure } from "../hypervisor/infrastructure.ts";
import { validateConfigsIfPossible } from "../config/validate-configs.ts";
import { withScratchLedger } from "../infrastructure/home.ts";
import { createAgreement } from "./agreement.ts";
import { applyChange, prepareChange } from "./apply-change.ts";
import { changeCastle, changeCastleUrgently, inspectCastle, type OpenedRun } from "./change-castle.ts";
import type { ChangePlan } from "../plan/change-plan.ts";
import type { Change, ChangeFlags, ChangeOutcome, Reviewed } from "./change.ts";
import { planAndCheck } from "./plan-change.ts";
import { checkStore } from "./secrets.ts";
import { assertVersionsAllowed } from "./version-guard.ts";

/**
 * The path of every command that changes a cluster: plan, check, ask, lock, and act.
 * @throws CastleError the first refusal; lifecycle/needs-yes
 */
export async function runChange<P extends ChangePlan, T>(
  context: CastleContext,
  flags: ChangeFlags,
  change: Change<P, T>,
): Promise<ChangeOutcome<P, T>> {
  assertVersionsAllowed(context, change);
  await checkStore(context, change.secrets, () => fetchSecrets(context));
  if (flags.dryRun) return { ...(await runDry(context, flags, change)), done: false };

  // Plan, check, and ask, without blocking other operators.
  const ask = createAgreement(context, flags.yes);
  if (await needsPreview(context, flags, change)) {
    const { plan, review } = await preview(context, flags, change);
    await ask(review, plan.question);
    if (plan.isEmpty === true) return { plan, review, done: false };
  }

  // Lock. The cluster may have changed during the question, so only the plan from under the lock is applied.
  const prepared = await prepareChange(context, change);
  return withLock(context, flags, change, async (run) => {
    const { plan, review } = await withScratchLedger(run.home, (home) =>
      planAndCheck(context, { ...run, home }, change),
    );
    // It asks only for what the user has not agreed to yet.
    await ask(review, plan.question);
    if (plan.isEmpty === true) return { plan, review, done: false };

    // Act.
    const result = await applyChange(context, run, change, { ...prepared, plan, review, ask });
    return { plan, review, done: true, result };
  });
}

async function runDry<P extends ChangePlan, T>(
  context: CastleContext,
  flags: ChangeFlags,
  change: Change<P, T>,
): Promise<Reviewed<P>> {
  if (change.overwrite !== undefined) await validateConfigsIfPossible(context);
  const previewed = await preview(context, flags, change);
  const [refusal] = previewed.review.refusals;
  if (refusal !== undefined && change.reports?.(refusal) !== true) throw refusal;
  return previewed;
}

/** Otherwise nobody would be asked, and one plan under the lock is enough. */
async function needsPreview(
  context: CastleContext,
  { yes }: ChangeFlags,
  { checksFirst }: { readonly checksFirst?: boolean },
): Promise<boolean> {
  // Taking the lock starts a lab that is not running, which a refused command must not do.
  const isRunning = (await findInfrastructure(context)) !== undefined;
  return yes === false || checksFirst === true || !isRunning;
}

/** Plans and checks without a lock. */
function preview<P extends ChangePlan, T>(
  context: CastleContext,
  flags: ChangeFlags,
  change: Change<P, T>,
): Promise<Reviewed<P>> {
  return inspectCastle(context, { overwrite: change.overwrite, needsTools: false }, (run) =>
    planAndCheck(context, run && addFlags(run, flags, change.verb), change, flags.dryRun),
  );
}

function withLock<P extends ChangePlan, T, R>(
  context: CastleContext,
  flags: ChangeFlags,
  { verb, overwrite, urgency }: Change<P, T>,
  operation: (run: OpenedRun) => Promise<R>,
): Promise<R> {
  const start = (run: OpenedRun) => operation(addFlags(run, flags, verb));
  return urgency === undefined
    ? changeCastle(context, { verb, overwrite, timeout: flags.timeout }, start)
    : changeCastleUrgently(context, verb, urgency, start);
}

function addFlags(run: OpenedRun, flags: ChangeFlags, verb: string): OpenedRun {
  return { ...run, verb, timeout: flags.timeout ?? run.timeout, ignoredBudgets: flags.ignoreBudgets };
}
