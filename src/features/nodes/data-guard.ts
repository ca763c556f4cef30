import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { readInventory } from "../../cluster/volumes/inventory.ts";
import { type VolumeLocation, formatClaim } from "../../manifests/platform/storage/layout.ts";
import { uniqueClaims } from "../../cluster/volumes/names.ts";
import { listPersistentVolumes } from "../../cluster/volumes/persistent-volumes.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { assertPlanned } from "../../cluster/infrastructure/effects.ts";
import { type ClusterAccess, withClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { deleteDataDisks, listDataDisks } from "../../cluster/infrastructure/data-disks.ts";
import { changeLedger, readLedger, setUnfinished } from "../../cluster/infrastructure/ledger/ledger.ts";

/**
 * Checks that the data disks of leaving nodes hold no volumes.
 * @returns the nodes whose disks are deleted with them
 * @throws CastleError volume/node-has-data, volume/unreachable
 */
export async function checkLeavingDisks(
  run: CastleRun,
  leaving: readonly CastleNode[],
  edited: Castle,
): Promise<readonly string[]> {
  if (leaving.length === 0) return [];
  const { signal } = run;
  const staying = listStorageNodes(edited).map(({ name }) => name);
  const nodes = (await listDataDisks(run))
    .map(({ node }) => node)
    .filter((node) => leaving.some(({ name }) => name === node) && !staying.includes(node));
  if (nodes.length === 0) return [];
  // An interrupted run found these disks empty before it began to remove their nodes.
  const { unfinished } = await readLedger(run.home);
  const checked = unfinished?.verb === "scale" ? unfinished.leaving : [];
  await withClusterAccess(run, async ({ api }) => {
    if (api === undefined)
      throw unreadableError(`The data disk of ${nodes.join(", ")} cannot be read without a cluster`);
    const { disks, unreadable } = await readInventory(api, { nodes, signal });
    const bound = await listPersistentVolumes(api, signal);
    const data = [
      ...bound.filter(({ node }) => nodes.includes(node)),
      ...disks.flatMap((disk) => [...disk.volumes, ...disk.replaced]),
    ];
    assertNoData(data, staying[0]);
    const unknown = unreadable.find(({ node }) => !checked.includes(node));
    if (unknown !== undefined) throw unreadableError(unknown.error.message);
  });
  return nodes;
}

/** Deletes the checked disk of a removed node, unless a volume was created there since the check. */
export async function deleteEmptyDisk(run: CastleRun, { api }: ClusterAccess, node: string): Promise<void> {
  const bound = api === undefined ? [] : await listPersistentVolumes(api, run.signal);
  const late = bound.find((volume) => volume.node === node);
  if (late !== undefined) {
    await changeLedger(run.home, (ledger) => setUnfinished(ledger, undefined));
    throw new CastleError("volume/node-has-data", {
      message: `${formatClaim(late.claim)} was created on ${node} during its removal, so its data disk is kept`,
      hint: "castle up brings the node back; then move the volume, and scale again",
    });
  }
  assertPlanned(run, "delete-data-disk", [{ name: node }]);
  await runStep(run.report, { id: `disk-${node}`, title: `${node}: data disk deleted` }, async () => {
    await deleteDataDisks(run, [node]);
    return { detail: "it had no volumes" };
  });
}

function assertNoData(data: readonly VolumeLocation[], target: string | undefined): void {
  const claims = uniqueClaims(data.map(({ claim }) => claim)).map(formatClaim);
  if (claims.length === 0) return;
  const nodes = [...new Set(data.map(({ node }) => node))];
  const move = target === undefined ? "" : `castle volumes move ${claims[0]} --to ${target}, or `;
  throw new CastleError("volume/node-has-data", {
    message: `Removing ${nodes.join(", ")} would lose the data of ${claims.join(", ")}`,
    hint: `${claims.length > 1 ? "for each volume: " : ""}${move}castle volumes delete ${claims[0]}`,
    details: { nodes, claims },
  });
}

function unreadableError(reason: string): CastleError {
  return new CastleError("volume/unreachable", {
    message: `${reason}. It may contain volumes, so its node is not removed`,
    hint: "bring the node back with castle up, then scale again",
  });
}
