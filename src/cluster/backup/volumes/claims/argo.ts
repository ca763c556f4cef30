import { z } from "zod";
import type { SavedClaim } from "../../../../formats/backup/contents.ts";
import { defineKind } from "../../../../clients/kubernetes/model/kind.ts";
import { listOf, text } from "../../../../clients/kubernetes/model/meta.ts";
import { list, tryList } from "../../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../../../clients/kubernetes/model/write.ts";
import { listConsumers } from "../../../volumes/consumers.ts";
import type { Claim } from "../../../../manifests/platform/storage/layout.ts";
import { isSameClaim } from "../../../volumes/names.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import { omitFields } from "../../../../spec/config-tree.ts";
import { NO_PRUNE_ANNOTATION } from "../../../../formats/kubernetes-keys.ts";

/* Argo CD prunes each object that has an application's mark and no owner, unless it is in Git. */

const TRACKING_ID = "argocd.argoproj.io/tracking-id";
/** The mark of Argo CD before 3.0. Many charts also put it on a StatefulSet's claims. */
const INSTANCE = "app.kubernetes.io/instance";
/** Argo CD's Helm chart configures this label instead. */
const OWN_INSTANCE = "argocd.argoproj.io/instance";
const SYNC_OPTIONS = "argocd.argoproj.io/sync-options";
const NO_PRUNE = "Prune=false";

/**
 * The claim for a new cluster, where the first sync would prune it: its StatefulSet or operator does not exist yet, or it
 * has left Git since the backup. Argo CD marks what is still in Git again.
 */
export function protectFromPruning(saved: SavedClaim): SavedClaim {
  const { metadata } = saved.claim;
  const [labels, annotations] = [
    omitFields(metadata.labels, OWN_INSTANCE),
    omitFields(metadata.annotations, TRACKING_ID),
  ];
  const hasOtherMark = [TRACKING_ID, OWN_INSTANCE, "meta.helm.sh/release-name", NO_PRUNE_ANNOTATION].some(
    (key) => key in metadata.annotations || key in metadata.labels,
  );
  // The label stays, because operators find their claims by it.
  if (INSTANCE in labels && !hasOtherMark && !annotations[SYNC_OPTIONS]?.includes("Prune=")) {
    annotations[SYNC_OPTIONS] = [NO_PRUNE, annotations[SYNC_OPTIONS] ?? []].flat().join(",");
    annotations[NO_PRUNE_ANNOTATION] = "true";
  }
  return {
    ...saved,
    claim: { ...saved.claim, metadata: { ...metadata, labels, annotations } },
    namespace: {
      labels: omitFields(saved.namespace.labels, INSTANCE, OWN_INSTANCE),
      annotations: omitFields(saved.namespace.annotations, TRACKING_ID),
    },
  };
}

/** Ends the protection of the claims that have a pod, because their application has been synced. */
export async function allowPruning({ api, signal }: Omit<VolumeAccess, "report">): Promise<void> {
  const claims = (await list(api, PersistentVolumeClaims, { signal })).filter(
    ({ metadata }) => NO_PRUNE_ANNOTATION in metadata.annotations,
  );
  const consumers = claims.length === 0 ? [] : await listConsumers(api, signal);
  for (const { metadata } of claims) {
    if (!consumers.some(({ claim }) => isSameClaim(claim, metadata))) continue;
    const options = metadata.annotations[SYNC_OPTIONS]?.replace(new RegExp(`^${NO_PRUNE},?`), "");
    const annotations = { [NO_PRUNE_ANNOTATION]: null, [SYNC_OPTIONS]: options || null };
    await patchObject(api, PersistentVolumeClaims, { ...metadata, signal }, { metadata: { annotations } });
  }
}

const Applications = defineKind("argoproj.io/v1alpha1", "Application", {
  status: z
    .object({
      operationState: z.object({ phase: text }).prefault({}),
      resources: listOf(z.object({ namespace: text })),
    })
    .prefault({}),
});

/** A hold fails a sync that has waves or hooks, or that prunes the claim. After its retries, Argo CD waits for a new commit. */
export async function warnOfFailedSyncs(
  { api, report, signal }: VolumeAccess,
  released: readonly Claim[],
): Promise<void> {
  for (const { metadata, status } of (await tryList(api, Applications, { signal })) ?? []) {
    const isRelated = status.resources.some((one) =>
      released.some(({ namespace }) => namespace === one.namespace),
    );
    if (!isRelated || !["Failed", "Error"].includes(status.operationState.phase)) continue;
    report({
      type: "warning",
      message: `The last sync of the Argo CD application ${metadata.name} has failed, possibly because its pods were waiting for their data. Argo CD does not repeat it`,
      hint: `argocd app sync ${metadata.namespace}/${metadata.name}`,
    });
  }
}
