import type { ChangeFlags, ChangeOutcome } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { assertLabVersions } from "../../cluster/hypervisor/lab.ts";
import { assertConfigsValid } from "../../cluster/config/validate-configs.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { getLab } from "../../spec/lab.ts";
import { withVersions } from "../../spec/versions.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { createBackupTools } from "./backup.ts";
import type { UpgradeOptions } from "./options.ts";
import { reviewUpgrade, type UpgradeReview } from "./review.ts";
import { createUpgradeTools } from "./tools.ts";
import { reviewUndo, undoUpgrade, type UndoReview } from "./undo-upgrade.ts";
import { upgradeCastle } from "./upgrade.ts";
import { assertVersionsAllowed } from "../../cluster/change/version-guard.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { requestPause } from "./pause.ts";
import type { BackupSummary, UndoneNode } from "./documents.ts";
import type { UpgradePlan } from "./plan.ts";

export interface UpgradeRequest extends ChangeFlags, Omit<UpgradeOptions, "tools"> {
  readonly noVerify: boolean;
}

export interface UpgradeOutcome {
  readonly review: UpgradeReview;
  /** Undefined after the dry run of a cluster that cannot be read before its repairs. */
  readonly plan: UpgradePlan | undefined;
  /** Undefined if none is taken. */
  readonly backup: BackupSummary | undefined;
  readonly milliseconds: number;
}

const CHANGE = { verb: "upgrade", effects: [{ kind: "upgrade" }] } as const;

/**
 * `castle upgrade`. A dry run returns its obstacles instead of throwing them.
 * @param waits whether the checks wait for a cluster that is still recovering
 */
export async function runUpgrade(
  context: CastleContext,
  request: UpgradeRequest,
  waits = !request.dryRun,
): Promise<UpgradeOutcome> {
  const { castle } = context;
  await requireInfrastructure(context);
  const start = performance.now();
  const change = { ...CHANGE, targets: request.wanted };
  assertVersionsAllowed(context, change);
  await assertConfigsValid(context);
  const backups = createBackupTools(context, request);
  const options = { ...request, tools: createUpgradeTools(context, backups), waits };
  const {
    plan: review,
    review: { refusals },
    result,
  } = await runChange(context, request, {
    ...change,
    plan: async (run: CastleRun) => {
      const found = await reviewUpgrade(run, options);
      if (getLab(castle) !== undefined && found.upgrade !== undefined && found.upgrade.steps.length > 0)
        assertLabVersions(withVersions(castle, found.upgrade.targets));
      return found;
    },
    reports: () => true,
    apply: (run, reviewed) => upgradeCastle(run, options, reviewed),
  });
  const plan = result ?? review.upgrade;
  // A dry run lists refusals with the steps. Without steps, it would report that all is well.
  if (refusals[0] !== undefined && plan?.steps.length === 0) throw refusals[0];
  const backup =
    plan === undefined || plan.steps.length === 0
      ? undefined
      : await backups.summarize(withVersions(castle, plan.running), result === undefined);
  return {
    review,
    plan,
    backup,
    milliseconds: Math.round(performance.now() - start),
  };
}

/** `castle upgrade --undo`. @throws CastleError command/usage, lifecycle/upgrade-order */
export async function runUpgradeUndo(
  context: CastleContext,
  request: UpgradeRequest,
): Promise<ChangeOutcome<UndoReview, readonly UndoneNode[]>> {
  await requireInfrastructure(context);
  const { wanted, until, surge, surgePool } = request;
  if (
    surge === true ||
    [wanted.talos, wanted.kubernetes, until, surgePool].some((given) => given !== undefined)
  ) {
    throw new CastleError("command/usage", {
      message:
        "--undo returns each node to its previous Talos version, so it cannot be used with a version, a step or --surge",
      hint: "castle upgrade --undo --dry-run shows the nodes and their versions",
    });
  }
  const options = { source: request.source, tools: createUpgradeTools(context, undefined) };
  return runChange(context, request, {
    ...CHANGE,
    plan: reviewUndo,
    reports: ({ code }) => code === "lifecycle/drain-blocked",
    apply: (run, reviewed) => undoUpgrade(run, options, reviewed),
  });
}

/** `castle upgrade --pause`. @throws CastleError command/usage if no upgrade runs */
export function runUpgradePause({ castle, folder }: CastleContext): Promise<void> {
  return requestPause(homeOf(folder, castle.name));
}
