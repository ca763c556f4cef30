import type { CastleContext } from "../../cluster/context/context.ts";
import { type NodeChangePlan, planFullWipe, planReset } from "./change-plan.ts";
import { reset, type ResetOutcome } from "../reset/reset.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import type { ChangeFlags, ChangeOutcome } from "../../cluster/change/change.ts";
import { isReported } from "./change-nodes.ts";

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
