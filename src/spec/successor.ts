import type { Castle, CastleNode } from "./castle.ts";

/** The node on a machine that castle creates in place of the adopted one. */
export function toSuccessor(_castle: Castle, node: CastleNode): CastleNode {
  return node.adopted === undefined ? node : { ...node, adopted: { ...node.adopted, isSuccessor: true } };
}
