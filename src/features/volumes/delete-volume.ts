import { dropClaim } from "../../cluster/backup/volumes/claims/definitions.ts";
import { listRecoveries, releaseHolds } from "../../cluster/backup/volumes/holds.ts";
import {
  findVolume,
  listFolders,
  type Overview,
  type Volume,
} from "../../cluster/backup/volumes/overview.ts";
import { type VolumeAccess, withWorkloadsStopped } from "../../cluster/backup/volumes/stop-workloads.ts";
import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import type { VolumeFolder } from "../../cluster/volumes/inventory.ts";
import { isSameClaim } from "../../cluster/volumes/names.ts";
import { unbindVolume } from "../../cluster/volumes/persistent-volumes.ts";
import { deleteData } from "../../cluster/volumes/swap.ts";
import { formatClaim } from "../../manifests/platform/storage/layout.ts";
import { resolveNodeName } from "../../spec/node-names.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { formatBytes } from "../../support/format.ts";
import { runStep } from "../../support/journal/step.ts";
import { changeVolumes } from "./change-volumes.ts";

interface Deletion {
  readonly volume: Volume;
  readonly folders: readonly VolumeFolder[];
  readonly nodes: readonly string[];
  /** Another node keeps a copy, so the claim and its PersistentVolume stay. */
  readonly keepsCopy: boolean;
}

export interface DeleteOptions extends ChangeFlags {
  /** Only the copy on this node is deleted. */
  readonly node?: string;
}

export interface PlannedDeletion extends Deletion {
  readonly claim: string;
  readonly bytes: number;
  /** Completes "This will delete …". */
  readonly what: string;
}

/** Deletes a volume, or one copy of it, and returns the plan. @throws CastleError as `planDeletion` */
export async function deleteVolume(
  context: CastleContext,
  name: string,
  options: DeleteOptions,
): Promise<PlannedDeletion> {
  const node = options.node && resolveNodeName(context.castle, options.node);
  const { plan } = await changeVolumes(context, options, {
    verb: "volumes delete",
    plan: (_, overview) => {
      const deletion = planDeletion(overview, name, node);
      const { volume, folders, nodes, keepsCopy } = deletion;
      const claim = formatClaim(volume.claim);
      const bytes = folders.reduce((sum, folder) => sum + (folder.bytes ?? 0), 0);
      const content = folders.length === 0 ? "no data" : `${formatBytes(bytes)} on ${nodes.join(", ")}`;
      const what = `${keepsCopy ? "one copy of " : ""}the volume ${claim} (${content})`;
      const effects = [{ kind: keepsCopy ? "lose-volume-copy" : "lose-volume", claim } as const];
      return { ...deletion, claim, bytes, what, effects, question: `delete ${what}` };
    },
    apply: (access, deletion) => applyDeletion(access, deletion),
  });
  return plan;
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
async function applyDeletion(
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
