import type { CastleContext } from "../../cluster/context/context.ts";
import { isReported, type NodeChangePlan } from "../../cluster/plan/node-change-plan.ts";
import { planFullWipe, planReset } from "./plan.ts";
import { reset, type ResetOutcome } from "./reset.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import type { ChangeFlags, ChangeOutcome } from "../../cluster/change/change.ts";

/** `castle reset`. */
export function runReset(
  context: CastleContext,
  flags: ChangeFlags,
): Promise<ChangeOutcome<NodeChangePlan, ResetOutcome>> {
  return runChange(context, flags, {
    verb: "reset",
    reports: isReported,
    plan: planReset,
    planWithoutLab: () => planFullWipe(context.castle),
    apply: (run) => reset(run),
  });
}
