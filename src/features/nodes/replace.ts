import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { type UpResult, up } from "../../cluster/up/up.ts";
import { type ClusterAccess, withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import {
  findInterrupted,
  markRemoved,
  changeLedger,
  readLedger,
} from "../../cluster/infrastructure/ledger/ledger.ts";
import { assertUpWillSucceed } from "../../cluster/node/preconditions.ts";
import { queryNode, removeNode } from "./remove-node.ts";
import type { Baseline } from "../../cluster/node/drain/baseline.ts";
import { bringBack } from "../../cluster/node/drain/take-down.ts";
import { resolveNodeName } from "../../spec/node-names.ts";

/** @throws CastleError lifecycle/no-such-node */
export function getNode({ castle }: Pick<CastleRun, "castle">, name: string): CastleNode {
  const wanted = resolveNodeName(castle, name);
  const found = castle.nodes.find((node) => node.name === wanted);
  if (found !== undefined) return found;
  throw new CastleError("lifecycle/no-such-node", {
    message: `Cluster ${castle.name} has no node ${name}, only ${castle.nodes.map((node) => node.name).join(", ")}`,
    hint: "castle status",
  });
}

/**
 * Recreates one node with its name and address, whether or not it is running: it is removed, and `up` creates what is
 * missing.
 * @throws CastleError lifecycle/quorum, lifecycle/drain-blocked, lifecycle/upgrade-order, lifecycle/foreign-node
 */
export async function replaceNode(run: CastleRun, node: CastleNode): Promise<UpResult> {
  const baseline = await withClusterAccess(run, async (access) =>
    (await isReplacementPending(run, access, node)) ? undefined : removeAndRecord(run, access, node),
  );
  if (baseline === undefined) return up(run);
  // A workload that does not recover is only a warning: repeating the command would replace the new machine.
  return withClusterAccess(run, ({ api }) => bringBack({ run, api }, baseline, "warning", () => up(run)));
}

/**
 * The first half: removes the node. The ledger records it as partially removed meanwhile and as missing afterward, so
 * that the next run completes the removal after an interruption, and then creates the node.
 * @throws CastleError lifecycle/quorum, lifecycle/upgrade-order, lifecycle/foreign-node
 */
export async function removeForReplacement(
  run: CastleRun,
  access: ClusterAccess,
  node: CastleNode,
): Promise<void> {
  // `castle ghosts --cure` skips the guard for unknown voters, because it removes them first.
  await assertUpWillSucceed(run, access, { leaving: [node], created: run.castle.nodes });
  await removeAndRecord(run, access, node);
}

async function removeAndRecord(run: CastleRun, access: ClusterAccess, node: CastleNode): Promise<Baseline> {
  const { home } = run;
  const { name } = node;
  const baseline = await removeNode(run, access, node, { verb: "replace", node: name });
  await changeLedger(home, (ledger) => markRemoved(ledger, name));
  return baseline;
}

/**
 * Whether an earlier run removed the node, and its new machine is still missing or responds. One that hangs is replaced
 * again.
 */
async function isReplacementPending(
  run: CastleRun,
  access: ClusterAccess,
  node: CastleNode,
): Promise<boolean> {
  const ledger = await readLedger(run.home);
  if (findInterrupted(ledger, run.castle) !== undefined || !ledger.missing.includes(node.name)) return false;
  return (await queryNode(run, access, node)) !== "silent";
}
