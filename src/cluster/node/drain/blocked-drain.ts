import { CastleError } from "../../../support/errors/castle-error.ts";
import type { BudgetSummary } from "./disruption-budgets.ts";
import type { DrainingRun } from "./draining-run.ts";

interface BlockedDrain {
  readonly summary: string;
  readonly node: string;
  /** NAMESPACE/NAME */
  readonly pods: readonly string[];
  readonly budgets: readonly BudgetSummary[];
  /** Whether a longer wait may help. */
  readonly mayPass: boolean;
}

export function blockedError(
  { ignoredBudgets = [] }: Pick<DrainingRun, "ignoredBudgets">,
  blocked: BlockedDrain,
): CastleError {
  const { summary, node, pods, budgets } = blocked;
  const lines = pods.map((pod) => {
    const reasons = budgets
      .filter((budget) => budget.pods.includes(pod))
      .map(({ id, state }) => `PodDisruptionBudget ${id} allows no eviction (${state})`);
    return `  ${pod}: ${reasons.join("; ") || "it has not terminated"}`;
  });
  return new CastleError("lifecycle/drain-blocked", {
    message: `${summary}:\n${lines.join("\n")}`,
    hint: advise(blocked, ignoredBudgets),
    details: { node, pods, budgets: budgets.map(({ id }) => id) },
  });
}

/** Never offers to override the budget of a storage system, which protects data rather than availability. */
function advise({ node, budgets, mayPass }: BlockedDrain, ignored: readonly string[]): string {
  const again = "then run the same command again, if necessary with a longer --timeout";
  if (budgets.length === 0) return `check the pods' finalizers and grace periods, ${again}`;
  const ids = budgets.filter(({ isStorage }) => !isStorage).map(({ id }) => id);
  if (ids.length === 0)
    return `the storage system keeps these pods while it recovers, or while ${node} has the last healthy copy of some data. Wait until it is healthy and every volume has a replica on another node, ${again}`;
  return `run a replica on another node${mayPass ? ", or wait longer with --timeout" : ""}; to accept the downtime, run the same command with --ignore-budgets ${[...new Set([...ignored, ...ids])].join(",")}`;
}
