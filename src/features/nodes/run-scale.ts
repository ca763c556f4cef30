import type { CastleContext } from "../../cluster/context/context.ts";
import { readUnlistedNodes } from "../../cluster/infrastructure/ledger/unlisted-machines.ts";
import { planScale } from "./change-plan.ts";
import { scaleCastle } from "./scale.ts";
import { planScaleEdit, type ScaleRequest, type SpecEdit } from "../../cluster/node/spec-edit.ts";
import { forgetRemovedSpare } from "../../cluster/node/spare-note.ts";
import { changeNodes, type NodeChangeOutcome, type NodeChangeRequest } from "./change-nodes.ts";

/** `castle scale`. */
export function runScale(
  context: CastleContext,
  request: NodeChangeRequest & { readonly prune: boolean },
  wanted: ScaleRequest,
): Promise<NodeChangeOutcome> {
  return changeNodes(context, request, {
    verb: "scale",
    resolve: async (run, source): Promise<SpecEdit> => {
      const edit = await planScaleEdit(run, source, wanted);
      return request.prune ? { ...edit, pruned: await readUnlistedNodes(run) } : edit;
    },
    plan: planScale,
    operation: async (run, edit) => {
      await forgetRemovedSpare(run, edit);
      return scaleCastle(run, edit);
    },
  });
}
