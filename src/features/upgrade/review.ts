import type { Finding } from "../../manifests/read/finding.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import {
  type ClusterAccess,
  requireApi,
  withClusterAccess,
} from "../../cluster/infrastructure/cluster-access.ts";
import { assertNothingUnfinished } from "../../cluster/infrastructure/ledger/unfinished.ts";
import { settle } from "./health.ts";
import type { UpgradeStep } from "./path.ts";
import { planUpgrade, selectSteps, type UpgradePlan } from "./plan.ts";
import { blockedError, listBlockingFindings, findUnreachableDisks } from "./preflight.ts";
import { describeRepairs, listRestarts, planResume } from "./resume-nodes.ts";
import { findPartialSpare, isRemoval, listSpareRemoval, makesRoom, planSpare } from "./spare-worker.ts";
import { readSpare } from "../../cluster/node/spare-note.ts";
import { findNoexecVolumes } from "./breakages.ts";
import type { ChangePlan } from "../../cluster/plan/change-plan.ts";
import { listCreations } from "../../cluster/up/effects.ts";
import type { Effect } from "../../cluster/infrastructure/effects.ts";
import type { UpgradeOptions } from "./options.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

/** An upgrade with its effects and obstacles. The dry run and the real run both work from it. */
export interface UpgradeReview extends ChangePlan {
  /** Undefined: the cluster cannot be read before its repairs. */
  readonly upgrade: UpgradePlan | undefined;
  /** Undefined: repairs come first, as the notes explain. */
  readonly preflight: PreflightResult | undefined;
}

interface PreflightResult {
  /** The worker to add, if any. */
  readonly spare: CastleNode | undefined;
  readonly obstacles: readonly Finding[];
  /** The checks that fail already, and do not matter to the upgrade. */
  readonly failing: readonly CheckResult[];
}

interface ReviewOptions extends UpgradeOptions {
  /** False: judge the cluster as it is, instead of waiting while it recovers. */
  readonly waits?: boolean;
}

const SPARE_NOTE = "The spare worker stays if it has the data of a volume at the end.";
const RECOVERY_NOTE =
  "A virtual machine that neither comes back nor rolls back is replaced, unless it has a volume or an additional disk.";

/** Changes nothing. @throws CastleError lifecycle/upgrade-order, lifecycle/unfinished, command/usage */
export async function reviewUpgrade(run: CastleRun, options: ReviewOptions): Promise<UpgradeReview> {
  const spare = await readSpare(run.home);
  const finishes: ChangePlan["finishes"] = (other) => isRemoval(other, spare?.name);
  // Before the nodes are read, because another operation may have left one half removed.
  await assertNothingUnfinished(run, finishes);
  return withClusterAccess(run, async (access) => {
    const repairs = [
      ...(await planResume(run, { ...access, api: requireApi(run.castle.name, access.api) }, spare?.name)),
    ];
    const partial = await findPartialSpare(run, access.clients);
    if (partial !== undefined) {
      const note = `${partial.name}, the spare worker of an interrupted upgrade, is removed first.`;
      repairs.push({ note, effects: listSpareRemoval(run.castle.nodes, partial.name) });
    }
    if (repairs.length === 0) return { ...(await checkUpgrade(run, access, options)), finishes };
    const upgrade = await planWithTools(run, access, options).catch((error: unknown) => {
      if (isFailure(error) && /^(?:talos|kubernetes)\//.test(error.code)) return undefined;
      throw error;
    });
    const rest = upgrade && (await planChanges(run, upgrade, options));
    const effects = [
      ...repairs.flatMap((repair) => repair.effects),
      ...(rest?.effects ?? listSpareRemoval(run.castle.nodes, spare?.name)),
    ];
    const notes = [...describeRepairs(repairs), ...(rest?.notes ?? [])];
    return { upgrade, preflight: undefined, effects, after: rest?.after ?? run.castle, notes, finishes };
  });
}

export function planWithTools(
  run: CastleRun,
  access: ClusterAccess,
  { wanted, tools }: UpgradeOptions,
): Promise<UpgradePlan> {
  return planUpgrade(run, access, wanted, (talos) => tools.renderInstallers(run, talos));
}

/** The review of a cluster that needs no repair. */
export async function checkUpgrade(
  run: CastleRun,
  access: ClusterAccess,
  options: ReviewOptions,
): Promise<ChangePlan & { readonly upgrade: UpgradePlan; readonly preflight: PreflightResult }> {
  const upgrade = await planWithTools(run, access, options);
  const steps = selectSteps(upgrade, options.until);
  const { spare, ...changes } = await planChanges(run, upgrade, options);
  const { failing, obstacles } = await runPreflight(run, access, steps, options);
  return {
    upgrade,
    preflight: { spare, obstacles, failing },
    ...changes,
    refusals: obstacles.length === 0 ? [] : [blockedError(obstacles)],
  };
}

/** The effects of the steps, and of the spare worker. */
async function planChanges(
  run: CastleRun,
  upgrade: UpgradePlan,
  { until, source, surge, surgePool }: UpgradeOptions,
) {
  const drains = selectSteps(upgrade, until).some(({ product }) => product === "talos");
  const existing = await readSpare(run.home);
  const wantsSpare = (surge === true || surgePool !== undefined) && drains && existing === undefined;
  const spare = wantsSpare ? await planSpare(run, source, surgePool) : undefined;
  const after = spare?.edit.castle ?? run.castle;
  return {
    spare: spare?.node,
    after,
    effects: [
      ...(spare === undefined ? [] : [...listCreations([spare.node]), ...listRestarts([spare.node.name])]),
      ...listEffects(upgrade, until),
      ...listSpareRemoval(after.nodes, spare?.node.name ?? existing?.name),
    ],
    notes: [
      ...(drains && run.castle.hypervisor.kind !== "none" ? [RECOVERY_NOTE] : []),
      ...((spare ?? existing) === undefined ? [] : [SPARE_NOTE]),
    ],
  };
}

async function runPreflight(
  run: CastleRun,
  access: ClusterAccess,
  steps: readonly UpgradeStep[],
  options: ReviewOptions,
): Promise<Omit<PreflightResult, "spare">> {
  if (steps.length === 0) return { failing: [], obstacles: [] };
  const { tools, waits = true } = options;
  const check = async () => {
    const readFailing = () => tools.findFailingChecks(run, access.clients);
    const failing = await (waits ? settle(run, readFailing) : readFailing());
    const obstacles = [
      ...(await listBlockingFindings(run, access, { steps, surge: makesRoom(run, options), failing })),
      ...(tools.backups === undefined ? [] : await findUnreachableDisks(run, access)),
    ];
    for (const warning of await findNoexecVolumes(run, access.clients, steps))
      run.report({ type: "warning", ...warning });
    if (obstacles.length > 0) return { failing, obstacles, incomplete: true, detail: "blocked" };
    // These refuse a patch that pins another image.
    for (const { product, to } of steps)
      await (product === "talos" ? tools.renderInstallers : tools.renderImages)(run, to);
    return { failing, obstacles, detail: "healthy, with enough space for the new images" };
  };
  return waits ? runStep(run.report, { id: "preflight", title: "Preflight checks" }, check) : check();
}

function listEffects(upgrade: UpgradePlan, until: string | undefined): readonly Effect[] {
  const effects = selectSteps(upgrade, until).flatMap(({ product, nodes }) =>
    product === "talos" ? listRestarts(nodes) : nodes.map((node): Effect => ({ kind: "configure", node })),
  );
  return effects.length === 0 ? [] : [...listRestarts(upgrade.agentDevices.add), ...effects];
}

/** @throws CastleError the plan's first refusal */
export function assertAccepted<Plan extends ChangePlan>(plan: Plan): Plan {
  const [refusal] = plan.refusals ?? [];
  if (refusal !== undefined) throw refusal;
  return plan;
}
