import type { CastleRun } from "../../infrastructure/castle-run.ts";

/** A run that drains nodes. */
export interface DrainingRun extends CastleRun {
  /** NAMESPACE/NAME of the PodDisruptionBudgets that a drain may override. */
  readonly ignoredBudgets?: readonly string[] | undefined;
  /** The budgets that had a healthy pod before any of this run's drains. Each drain adds to them. */
  readonly healthyBudgets?: Set<string>;
}
