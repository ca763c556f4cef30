import type { Cure, AssessedGhost } from "./classify/ghost.ts";
import { endsWithJoin, nextCurable } from "./classify/next-ghost.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Ledger, UnfinishedOperation } from "../../formats/home/ledger.ts";
import { findInterrupted } from "../../cluster/infrastructure/ledger/ledger.ts";

/** The next step of a cure. */
export type CureStep =
  | { readonly kind: "treat"; readonly ghost: AssessedGhost }
  /** An earlier run left a node partially removed. */
  | { readonly kind: "go-on"; readonly unfinished: UnfinishedOperation }
  /** Removed nodes are still missing, and nothing is left that would stop `up`. */
  | { readonly kind: "create" }
  /** Only waiting helps, or nothing is left to do. */
  | { readonly kind: "look" };

export interface CureState {
  readonly ledger: Ledger;
  readonly castle: Pick<Castle, "nodes">;
  /** Every running node has responded, or was given enough time: an unresponsive node may be the next one to remove. */
  readonly allResponded: boolean;
}

/**
 * Cures that only delete stale records. They need no quorum and no join, so an unfinished operation does not block
 * them.
 */
const REMOVAL_CURES: ReadonlySet<Cure["kind"]> = new Set(["remove-member", "delete-node", "expire"]);

/**
 * Chooses an order that always finishes. Stale records go first, because they could stop the creation of a node. Then
 * half-removed nodes are finished, then further nodes are removed, and finally `up` brings all of them back.
 * @param isTreatable whether castle can cure the ghost and has attempts left
 */
export function nextCureStep(
  ghosts: readonly AssessedGhost[],
  { ledger, castle, allResponded }: CureState,
  isTreatable: (ghost: AssessedGhost) => boolean,
): CureStep {
  const unfinished = findInterrupted(ledger, castle);
  const ghost = nextCurable(unfinished === undefined ? ghosts : ghosts.map(onlyRemovals), isTreatable);
  if (ghost !== undefined) return { kind: "treat", ghost };
  // A joining node finishes on its own or becomes a ghost. It may be the very node that an earlier run wiped.
  if (ghosts.some(({ state }) => state.kind === "joining")) return { kind: "look" };
  if (unfinished !== undefined) return { kind: "go-on", unfinished };
  const missing = castle.nodes.some(({ name }) => ledger.missing.includes(name));
  return missing && allResponded && !ghosts.some(blocksJoins) ? { kind: "create" } : { kind: "look" };
}

/** Whether `up` would refuse to run or wait forever because of this ghost. */
function blocksJoins(ghost: AssessedGhost): boolean {
  return ghost.quorum.length > 0 || endsWithJoin(ghost);
}

function onlyRemovals(ghost: AssessedGhost): AssessedGhost {
  return { ...ghost, cures: ghost.cures.filter(({ kind }) => REMOVAL_CURES.has(kind)) };
}
