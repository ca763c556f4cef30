import type { CastleContext } from "../../cluster/context/context.ts";
import { planShift } from "./change-plan.ts";
import { shiftCastle } from "./shift.ts";
import { planShiftEdit } from "../../cluster/node/spec-edit.ts";
import { changeNodes, type NodeChangeOutcome, type NodeChangeRequest } from "./change-nodes.ts";

/** `castle shift`. */
export function runShift(
  context: CastleContext,
  request: NodeChangeRequest,
  wanted: { readonly to: string; readonly pool: string | undefined },
): Promise<NodeChangeOutcome> {
  return changeNodes(context, request, {
    verb: "shift",
    resolve: (run, source) => planShiftEdit(run, source, wanted),
    plan: planShift,
    operation: shiftCastle,
  });
}
