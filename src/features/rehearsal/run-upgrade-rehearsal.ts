import type { CastleContext } from "../../cluster/context/context.ts";
import { rehearseOnTwin } from "./run-twin.ts";
import { runUpgrade, type UpgradeOutcome, type UpgradeRequest } from "../upgrade/run-upgrade.ts";
import type { Rehearsal } from "../upgrade/documents.ts";

export interface UpgradeRehearsalRequest extends UpgradeRequest {
  /** The claims that get their data; undefined: all, if that is possible. */
  readonly volumes: readonly string[] | undefined;
}

export interface UpgradeRehearsalOutcome {
  /** The dry run on the real cluster. */
  readonly preview: UpgradeOutcome;
  /** Undefined if there is nothing to upgrade, or the upgrade is blocked. */
  readonly rehearsal?: Rehearsal;
  /** The upgrade of the real cluster, which follows only with `yes` and without findings. */
  readonly upgrade?: UpgradeOutcome;
}

/** `castle upgrade --rehearse`. */
export async function runUpgradeRehearsal(
  context: CastleContext,
  request: UpgradeRehearsalRequest,
): Promise<UpgradeRehearsalOutcome> {
  const { until, timeout, volumes, ignoreBudgets: ignoredBudgets } = request;
  const preview = await runUpgrade(context, { ...request, dryRun: true }, true);
  const { plan } = preview;
  const { preflight } = preview.review;
  if (plan === undefined || plan.steps.length === 0 || preflight?.obstacles.length !== 0) return { preview };
  const { spare } = preflight;
  const rehearsal = await rehearseOnTwin(context, { plan, until, timeout, spare, ignoredBudgets, volumes });
  if (request.yes !== true || rehearsal.findings.length > 0) return { preview, rehearsal };
  return { preview, rehearsal, upgrade: await runUpgrade(context, request) };
}
