import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { dropClaim } from "../../cluster/backup/volumes/claims/definitions.ts";
import { listRecoveries, releaseHolds } from "../../cluster/backup/volumes/holds.ts";
import type { VolumeFolder } from "../../cluster/volumes/inventory.ts";
import { formatClaim } from "../../manifests/platform/storage/layout.ts";
import { isSameClaim } from "../../cluster/volumes/names.ts";
import {
  findVolume,
  listFolders,
  type Overview,
  type Volume,
} from "../../cluster/backup/volumes/overview.ts";
import { unbindVolume } from "../../cluster/volumes/persistent-volumes.ts";
import { type VolumeAccess, withWorkloadsStopped } from "../../cluster/backup/volumes/stop-workloads.ts";
import { deleteData } from "../../cluster/volumes/swap.ts";

export interface Deletion {
  readonly volume: Volume;
  readonly folders: readonly VolumeFolder[];
  readonly nodes: readonly string[];
  /** Another node keeps a copy, so the claim and its PersistentVolume stay. */
  readonly keepsCopy: boolean;
}

/**
 * @param only the node whose copy is deleted; by default all of them
 * @throws CastleError volume/in-use, volume/ambiguous, and as `findVolume`
 */
export function planDeletion(overview: Overview, name: string, only: string | undefined): Deletion {
  const volume = findVolume(overview, name);
  const { claim, pods, boundNode } = volume;
  const folders = listFolders(volume).filter(({ node }) => node === (only ?? node));
  if (only !== undefined && folders.length === 0) {
    throw new CastleError("volume/not-found", {
      message: `No data for ${formatClaim(claim)} was found on ${JSON.stringify(only)}`,
      hint: "castle volumes shows where it is",
    });
  }
  if (
    pods.length > 0 &&
    volume.volumes.some((folder) => folder.node === boundNode && folders.includes(folder))
  ) {
    throw new CastleError("volume/in-use", {
      message: `${formatClaim(claim)} is in use by ${pods.join(", ")}`,
      hint: "remove its application (castle app remove NAME) or scale it to zero, then run the same command again",
      details: { pods },
    });
  }
  const keepsCopy = folders.length < listFolders(volume).length;
  const current = volume.volumes.length > 0 ? volume.volumes : volume.replaced;
  if (keepsCopy && current.length === 1 && current[0]?.node === only) {
    throw new CastleError("volume/ambiguous", {
      message: `${only} has the only current copy of ${formatClaim(claim)}; the others are left from an unfinished move or restore`,
      hint: "castle volumes shows how to finish that; without --node, this command deletes the whole volume",
    });
  }
  // A killed deletion leaves trash and no folder on the bound node.
  const bound = overview.disks.filter(({ node }) => node === (only ?? boundNode));
  const nodes = [...new Set([...folders, ...bound].map(({ node }) => node))];
  return { volume, folders, nodes, keepsCopy };
}

/** Deletes the data, the PersistentVolume and the claim. A claim that is created again gets an empty volume. */
export async function deleteVolume(
  access: VolumeAccess,
  { volume: { claim, requested, hold }, nodes, keepsCopy }: Deletion,
): Promise<void> {
  const { api, report, signal } = access;
  const request = {
    claims: keepsCopy || requested === undefined ? [] : [claim],
    command: `castle volumes delete ${formatClaim(claim)}`,
  };
  await withWorkloadsStopped(access, request, () =>
    runStep(report, { id: "volume-delete", title: "Data deleted" }, async () => {
      for (const node of nodes) await deleteData(api, { claim, node }, signal);
      if (!keepsCopy) {
        // In this order: Flux may create the claim again immediately, and must not find the old volume.
        await unbindVolume(api, claim, signal);
        if (requested !== undefined) await dropClaim(access, claim, false);
      }
      // Left by a run that was killed after it had deleted the claim.
      if (hold !== undefined && requested === undefined) await releaseHolds(api, [hold], signal);
      const recoveries = keepsCopy || hold === undefined ? [] : await listRecoveries(api, signal);
      await releaseHolds(
        api,
        recoveries.filter((one) => isSameClaim(one.claim, claim)),
        signal,
      );
      return { detail: nodes.join(", ") || "none" };
    }),
  );
}
