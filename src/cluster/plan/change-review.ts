import type { CastleError } from "../../support/errors/castle-error.ts";
import type { ShownPlan } from "../infrastructure/effects.ts";

export interface ChangeReview extends ShownPlan {
  readonly refusals: readonly CastleError[];
  /** The notes on what new nodes or restored volumes would lack. They are shown even if nobody is asked. */
  readonly differences?: readonly string[];
  /** What the user can do instead of agreeing. */
  readonly alternatives?: readonly string[];
}
