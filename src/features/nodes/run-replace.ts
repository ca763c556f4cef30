import type { CastleContext } from "../../cluster/context/context.ts";
import { planReplace } from "./change-plan.ts";
import { getNode, replaceNode } from "./replace.ts";
import { changeNodes, type NodeChangeOutcome, type NodeChangeRequest } from "./change-nodes.ts";

/** `castle replace`. */
export function runReplace(
  context: CastleContext,
  request: NodeChangeRequest,
  name: string,
): Promise<NodeChangeOutcome> {
  return changeNodes(context, request, {
    verb: "replace",
    resolve: (run) => Promise.resolve(getNode(run, name)),
    plan: planReplace,
    operation: replaceNode,
  });
}
