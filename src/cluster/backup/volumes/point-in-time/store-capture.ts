import { ignoreFailure } from "../../../../support/errors/failure.ts";
import type { HeldVolume } from "../../../../formats/backup/contents.ts";
import { HOST } from "../claims/temporary-pods.ts";
import { removeSnapshot } from "../repository.ts";
import { runLocking } from "../repository-upkeep.ts";
import { takeSnapshot } from "../take-snapshot.ts";
import type { LiveVolume, MomentRun } from "./live-volume.ts";
import { findNode, mergeTrees, mismatchError, readFolder } from "./merge-trees.ts";
import type { Capture } from "./protocol.ts";
import { formatNode } from "./tree-nodes.ts";

/**
 * Stores what the watcher has set aside, and combines it with the snapshot that was read before. That snapshot is
 * replaced, unless this fails.
 * @throws CastleError volume/…, backup/…
 */
export async function storeCapture(
  run: MomentRun,
  volume: LiveVolume,
  base: HeldVolume,
  { root, totals, copies, clones }: Capture,
): Promise<HeldVolume> {
  if (root === undefined) return base;
  const { claim, node } = volume;
  const [store, mover] = await Promise.all([run.openTrees(), run.pods.provideMover(node)]);
  const via = { pod: mover };
  const superseded: string[] = [];
  const openTemporary = ({ snapshot }: Pick<HeldVolume, "snapshot">) => {
    superseded.push(snapshot);
    return store.readSnapshot(snapshot);
  };
  /** @returns the node of the file or folder that restic has read */
  const upload = async (...args: readonly string[]) => {
    const { tree, paths } = await openTemporary(
      await takeSnapshot(run, { claim, node, via, isPartial: true }, ["--force", ...args]),
    );
    return findNode(store, tree, paths[0] ?? "");
  };
  try {
    const contents = new Map(
      copies === undefined ? [] : await readFolder(store, await upload(HOST + copies)),
    );
    for (const clone of clones) {
      const stored = await upload("--stdin-from-command", "cat", HOST + clone);
      if (stored !== undefined) contents.set(clone, formatNode(stored));
    }
    const { summary, ...original } = await store.readSnapshot(base.snapshot);
    const request = { base: original.tree, path: original.paths[0] ?? "", root, contents };
    let merged = await mergeTrees(store, request);
    if (merged.usesAttributes)
      merged = await mergeTrees(store, {
        ...request,
        later: (await openTemporary(await volume.read())).tree,
      });
    const { tree, trees, added } = merged;
    if (base.files + added.files !== totals.files || base.bytes + added.bytes !== totals.bytes)
      throw mismatchError();
    const counts = { total_files_processed: totals.files, total_bytes_processed: totals.bytes };
    const snapshot = await store.writeSnapshot(
      { ...original, tree, summary: { ...summary, ...counts } },
      trees,
    );
    superseded.push(snapshot);
    // restic reads each folder, and looks up each part of each file. A prune that began before the snapshot existed would
    // delete its trees, so this takes a lock: that prune has then ended, and what it has deleted is noticed.
    await runLocking(run, { node, via, args: ["stats", "--mode=raw-data", snapshot], discardsOutput: true });
    superseded.splice(-1, 1, base.snapshot);
    return { ...base, ...totals, snapshot };
  } finally {
    await discardSnapshots(run, superseded);
  }
}

/** One that is left goes with its backup, whose tag it has. */
export async function discardSnapshots({ repository }: MomentRun, ids: readonly string[]): Promise<void> {
  for (const id of ids) await removeSnapshot(repository, id).catch(ignoreFailure);
}
