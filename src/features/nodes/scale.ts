import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { countNodes } from "../../spec/edit/layout.ts";
import { BUILT_IN_POOLS } from "../../spec/edit/pool-section.ts";
import { isSameMachine } from "../../cluster/infrastructure/ledger/unlisted-machines.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertHypervisorReady } from "../../cluster/infrastructure/machines.ts";
import { up, type UpResult } from "../../cluster/up/up.ts";
import { withClusterAccess, type ClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import {
  changeLedger,
  markRemoved,
  quarantineNodes,
  releaseLeases,
  setUnfinished,
} from "../../cluster/infrastructure/ledger/ledger.ts";
import type { UnfinishedOperation } from "../../formats/home/ledger.ts";
import { assertUpWillSucceed } from "../../cluster/node/preconditions.ts";
import { checkLeavingDisks, deleteEmptyDisk } from "./data-guard.ts";
import { removeNode } from "./remove-node.ts";
import { runForCastle, type SpecEdit, writeSpec } from "../../cluster/node/spec-edit.ts";
import { isFailure } from "../../support/errors/failure.ts";
import type { Baseline } from "../../cluster/node/drain/baseline.ts";
import { waitForRecovery } from "../../cluster/node/drain/recovery.ts";
import { bringBack } from "../../cluster/node/drain/take-down.ts";

/** The nodes that the edited spec no longer has, the last one first. */
export function findRemovedNodes(run: Pick<CastleRun, "castle">, edit: SpecEdit): readonly CastleNode[] {
  return subtractNodes(run.castle.nodes, edit.castle.nodes).toReversed();
}

/** The nodes that the edited spec adds. */
export function findAddedNodes(run: Pick<CastleRun, "castle">, edit: SpecEdit): readonly CastleNode[] {
  return subtractNodes(edit.castle.nodes, run.castle.nodes);
}

function subtractNodes(nodes: readonly CastleNode[], others: readonly CastleNode[]): readonly CastleNode[] {
  return nodes.filter((node) => !others.some((other) => isSameMachine(node, other)));
}

/** The run for the existing cluster: with the nodes to be pruned, and without those that will take their place. */
export function includePruned(run: CastleRun, { pruned = [] }: SpecEdit): CastleRun {
  if (pruned.length === 0) return run;
  const others = run.castle.nodes.filter((node) =>
    pruned.every(
      ({ name, vmid, address }) => name !== node.name && vmid !== node.vmid && address !== node.address,
    ),
  );
  return runForCastle(run, { castle: { ...run.castle, nodes: [...others, ...pruned] } });
}

/** The ledger's record of the operation, from which its command can be written. */
export function describeScale(run: CastleRun, edit: SpecEdit): UnfinishedOperation {
  const pools = [...findRemovedNodes(run, edit), ...findAddedNodes(run, edit)]
    .map(({ pool }) => pool)
    .filter((pool) => !BUILT_IN_POOLS.includes(pool));
  return {
    verb: "scale",
    controlPlanes: countNodes(edit.castle, "controlPlanes"),
    workers: countNodes(edit.castle, "workers"),
    pools: Object.fromEntries(pools.map((pool) => [pool, countNodes(edit.castle, pool)])),
    prune: edit.pruned !== undefined,
    leaving: findRemovedNodes(includePruned(run, edit), edit).map(({ name }) => name),
  };
}

/**
 * Changes the number of nodes. Nodes are removed one after the other while castle.yaml still contains them, so that the
 * same command resumes after an interruption. Then the file is edited, and `up` does the rest: new control planes join
 * one at a time.
 * @throws CastleError lifecycle/quorum, lifecycle/drain-blocked, lifecycle/upgrade-order, lifecycle/foreign-node,
 *   lifecycle/quarantined, infra/host-offline, infra/preflight, volume/node-has-data, volume/unreachable
 */
export async function scaleCastle(listed: CastleRun, edit: SpecEdit): Promise<UpResult> {
  const run = includePruned(listed, edit);
  const { home, report, now } = run;
  const operation = describeScale(listed, edit);
  const leaving = findRemovedNodes(run, edit);
  let baseline: Baseline | undefined;
  if (leaving.length > 0) {
    baseline = await withClusterAccess(run, async (access) => {
      await assertUpWillSucceed(run, access, { leaving, created: edit.castle.nodes });
      const disks = await checkLeavingDisks(run, leaving, edit.castle);
      return removeInTurn(run, access, leaving, { operation, disks });
    });
    // As in a replacement, a renamed node gets its address back immediately.
    const vacated = leaving.filter(({ address }) =>
      edit.castle.nodes.every((node) => node.address !== address),
    );
    await changeLedger(home, (ledger) =>
      quarantineNodes(releaseLeases(ledger, leaving), vacated, now().toISOString()),
    );
  } else if (edit.before !== edit.text) {
    // castle.yaml is not changed if the hypervisor cannot host the new nodes.
    await assertHypervisorReady(run, [], edit.castle.nodes);
  }
  await runStep(report, { id: "spec", title: "castle.yaml" }, async () => {
    await writeSpec(run, edit);
    // No node is partially removed anymore. If `up` fails, ghosts can be cured and nodes replaced before the rest is
    // created.
    await changeLedger(home, (ledger) => setUnfinished(ledger, undefined));
    return { detail: edit.before === edit.text ? "unchanged" : "edited" };
  });
  const edited = runForCastle(run, edit);
  if (baseline === undefined) return up(edited);
  return withClusterAccess(edited, ({ api }) =>
    bringBack({ run: edited, api }, baseline, "warning", () => up(edited)),
  );
}

/** The errors that end a scale between two nodes, when none is partially removed. */
const HELD_UP: ReadonlySet<string> = new Set(["lifecycle/drain-blocked", "lifecycle/storage-at-risk"]);

/** Removes one node after the other, and waits for the workloads in between. @returns the last removal's baseline */
async function removeInTurn(
  run: CastleRun,
  access: ClusterAccess,
  leaving: readonly CastleNode[],
  { operation, disks }: { readonly operation: UnfinishedOperation; readonly disks: readonly string[] },
): Promise<Baseline | undefined> {
  let baseline: Baseline | undefined;
  for (const [index, node] of leaving.entries()) {
    let hasRecovered = false;
    try {
      if (baseline !== undefined && access.api !== undefined)
        await waitForRecovery(run, access.api, baseline, "lifecycle/timed-out");
      hasRecovered = true;
      baseline = await removeNode(run, access, node, operation);
    } catch (error) {
      // The same command continues from here, and `up` creates the removed nodes again.
      if (isFailure(error) && (!hasRecovered || HELD_UP.has(error.code)))
        for (const { name } of leaving.slice(0, index))
          await changeLedger(run.home, (ledger) => markRemoved(ledger, name));
      throw error;
    }
    if (disks.includes(node.name)) await deleteEmptyDisk(run, access, node.name);
  }
  return baseline;
}
