import { randomBytes } from "node:crypto";
import { posix } from "node:path";
import { createFolderStorage } from "../../clients/storage/folder.ts";
import { checkPlacement } from "../../cluster/backup/restore/placement.ts";
import { findVolume, type Overview, type Volume } from "../../cluster/backup/volumes/overview.ts";
import { markFilled } from "../../cluster/backup/volumes/backup-lock.ts";
import { runRestic } from "../../cluster/backup/volumes/restic.ts";
import { buildRestoreArguments } from "../../cluster/backup/restore/open-repository.ts";
import { type VolumeAccess, withWorkloadsStopped } from "../../cluster/backup/volumes/stop-workloads.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import type { VolumeFolder } from "../../cluster/volumes/inventory.ts";
import { diskFullError } from "../../cluster/volumes/mover.ts";
import { bindVolume } from "../../cluster/volumes/persistent-volumes.ts";
import {
  discardIncoming,
  dropReplaced,
  prepareIncoming,
  reinstateReplaced,
  retireData,
  swapIncoming,
} from "../../cluster/volumes/swap.ts";
import { formatClaim, volumePath } from "../../manifests/platform/storage/layout.ts";
import { resolveNodeName } from "../../spec/node-names.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { formatBytes } from "../../support/format.ts";
import { runStep } from "../../support/journal/step.ts";
import { openScratch } from "../../support/scratch-folder.ts";
import { Secret } from "../../support/secret.ts";
import { changeVolumes } from "./change-volumes.ts";

interface Move {
  readonly volume: Volume;
  /** In `replaced`, if an earlier run was killed between its two renames. */
  readonly source: VolumeFolder;
  readonly to: string;
  /** False if the data is in place and bound, and at most leftovers remain. */
  readonly stopsPods: boolean;
  /** The nodes whose disks can be read. */
  readonly nodes: readonly string[];
}

export interface MoveOptions extends ChangeFlags {
  readonly to: string;
}

export interface PlannedMove {
  readonly planned: Move;
  readonly claim: string;
  readonly bytes: number;
  readonly from: string;
  readonly to: string;
  /** Those that stop during the move. */
  readonly pods: readonly string[];
  /** Completes "This will …". */
  readonly route: string;
  /** Undefined if no pod stops. */
  readonly question: string | undefined;
}

/** Moves a volume to another node, and returns the plan. @throws CastleError as `planMove` */
export async function moveVolume(
  context: CastleContext,
  name: string,
  options: MoveOptions,
): Promise<PlannedMove> {
  const to = resolveNodeName(context.castle, options.to);
  const { plan } = await changeVolumes(context, options, {
    verb: "volumes move",
    plan: async (access, overview) => {
      const planned = planMove(overview, name, to);
      const { volume, source, stopsPods } = planned;
      if (stopsPods) await checkPlacement(access, overview, { claim: volume.claim, node: to });
      const claim = formatClaim(volume.claim);
      const { node: from, bytes = 0 } = source;
      const pods = stopsPods ? volume.pods : [];
      const route =
        from === to
          ? `keep ${claim} on ${to}`
          : `move ${claim} (${formatBytes(bytes)}) from ${from} to ${to}`;
      const question =
        pods.length === 0 ? undefined : `${route}, and stop ${pods.join(", ")} during the move`;
      const effects = from === to ? [] : [{ kind: "write-volume", claim } as const];
      return { planned, claim, bytes, from, pods, route, effects, question };
    },
    apply: (access, { planned }, { home }) => applyMove(access, planned, home.folder),
  });
  return { ...plan, to };
}

/** @throws CastleError volume/no-storage, volume/disk-full, and as `findVolume` */
export function planMove(overview: Overview, name: string, to: string): Move {
  const volume = findVolume(overview, name);
  const hasData = volume.volumes.length > 0;
  // Replaced data is the newest only if no disk at all has the volume.
  const unreadable = overview.unreadable.find(({ node }) => node === to || !hasData);
  if (unreadable !== undefined) throw unreadable.error;
  const nodes = overview.disks.map(({ node }) => node);
  const target = overview.disks.find(({ node }) => node === to);
  if (target === undefined) {
    throw new CastleError("volume/no-storage", {
      message: `${JSON.stringify(to)} is not a node with a data disk`,
      hint: `--to accepts ${nodes.join(" or ")}`,
    });
  }
  const claim = formatClaim(volume.claim);
  const [source, other] = hasData ? volume.volumes : volume.replaced;
  if (source === undefined) {
    throw new CastleError("volume/not-found", {
      message: `No disk has data for ${claim}`,
      hint: "castle volumes shows its state",
    });
  }
  if (other !== undefined) {
    throw new CastleError("volume/ambiguous", {
      message: `${claim} has data on both ${source.node} and ${other.node}`,
      hint: `compare the copies with castle volumes, then delete the wrong one: castle volumes delete ${claim} --node NODE`,
    });
  }
  const free = target.freeBytes + (volume.incoming.find(({ node }) => node === to)?.bytes ?? 0);
  const { bytes = 0 } = source;
  if (source.node !== to && bytes > free)
    throw diskFullError(to, `has ${formatBytes(free)} free, but ${claim} needs ${formatBytes(bytes)}`);
  const isInPlace = hasData && source.node === to && volume.boundNode === to;
  return { volume, source, to, nodes, stopsPods: !isInPlace || volume.hold !== undefined };
}

/**
 * Copies a volume to another node while its pods are stopped. The data is never current on two nodes, and the source is
 * deleted last.
 * @param scratchParent a folder with room for the compressed data
 */
async function applyMove(access: VolumeAccess, move: Move, scratchParent: string): Promise<void> {
  const { api, report, signal } = access;
  const { source, to, stopsPods, nodes } = move;
  const { claim } = source;
  const target = { claim, node: to };
  const command = `castle volumes move ${formatClaim(claim)} --to ${to}`;
  await withWorkloadsStopped(access, { claims: stopsPods ? [claim] : [], command }, async () => {
    await reinstateReplaced(api, source, signal);
    if (source.node !== to) {
      await bindVolume(api, source, signal);
      await copyData(access, move, scratchParent);
      await markFilled(api, target, signal);
      await retireData(api, source, signal);
      await swapIncoming(api, target, signal);
    }
    await bindVolume(api, target, signal);
  });
  const title = source.node === to ? `Checked for old copies on ${nodes.join(", ")}` : "Old copy deleted";
  await runStep(report, { id: "volume-clean", title }, async () => {
    for (const folder of move.volume.incoming) await discardIncoming(api, folder, signal);
    await Promise.all(nodes.map((node) => dropReplaced(api, { claim, node }, signal)));
    return {};
  });
}

/** Through a temporary restic repository: BusyBox's tar would drop extended attributes, ACLs and holes, and verify nothing. */
async function copyData(
  { api, report, signal }: VolumeAccess,
  { source, to }: Move,
  scratchParent: string,
): Promise<void> {
  const { claim } = source;
  const target = { claim, node: to };
  const scratch = await openScratch("move", scratchParent);
  const key = new Secret(randomBytes(32).toString("hex"));
  const repository = { storage: createFolderStorage(scratch.path), castle: "move", key };
  const restic = async (id: string, node: string, args: readonly string[]) => {
    const onProgress = (done: number, total: number) =>
      report({ type: "progress", id, message: `${formatBytes(done)} of ${formatBytes(total)}` });
    await runRestic(api, {
      repository,
      node,
      args: [...args, "--no-cache"],
      lock: claim,
      onProgress,
      signal,
    });
  };
  try {
    await runStep(report, { id: "volume-read", title: `Read from ${source.node}` }, async () => {
      await restic("volume-read", source.node, ["init"]);
      await restic("volume-read", source.node, ["backup", volumePath(claim)]);
      return { detail: formatBytes(source.bytes ?? 0) };
    });
    await runStep(report, { id: "volume-write", title: `Written to ${to}` }, async () => {
      await prepareIncoming(api, target, signal);
      const copy = { claim: formatClaim(claim), snapshot: "latest" };
      const parent = posix.dirname(volumePath(claim, "incoming"));
      await restic("volume-write", to, [...buildRestoreArguments(copy, parent), "--verify"]);
      return { detail: "verified" };
    });
  } catch (error) {
    // A partial copy may have filled the disk for its other volumes.
    await discardIncoming(api, target, signal).catch(ignoreFailure);
    throw error;
  } finally {
    await scratch.remove();
  }
}
