import { runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { listPath } from "../../../clients/kubernetes/model/kind.ts";
import { list, remove } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumes, VolumeAttachments } from "../../../clients/kubernetes/model/storage.ts";
import { MANAGER_QUERY } from "../../../clients/kubernetes/model/write.ts";
import { unexpectedResponseError } from "../../../clients/kubernetes/read-resource.ts";
import { Secret } from "../../../support/secret.ts";
import type { RestoringRun } from "../../infrastructure/restoring-run.ts";
import {
  formatClaimRef,
  listForeignVolumes,
  PROXMOX_DRIVER,
  readClusterUid,
  selectExternal,
  toPortable,
} from "../../volumes/foreign.ts";
import {
  type VolumeObject,
  savedVolumesShape,
  type SavedVolumes,
} from "../../../formats/secrets/external-volumes.ts";
import { queryRunningCluster, withApiRetry } from "../../infrastructure/cluster-access.ts";
import { markClaimsUnknown, saveClaims } from "./saved-claims.ts";
import { type ReadingRun, readIntactRecord } from "../../../clients/secrets/record.ts";

type StoreRun = Pick<RestoringRun, "store" | "signal">;

/**
 * Saves the PersistentVolumes whose data is outside the nodes in the secret store.
 * @returns whether the store has changed
 */
export async function saveExternalVolumes(run: StoreRun, api: KubernetesApi): Promise<boolean> {
  const { signal } = run;
  const [saved, present] = await Promise.all([readSavedVolumes(run), listForeignVolumes(api, signal)]);
  const volumes = (await selectExternal(api, present, signal)).flatMap(
    ({ object }) => toPortable(object) ?? [],
  );
  if (volumes.length + saved.volumes.length === 0) return false;
  const cluster = await readClusterUid(api, signal);
  const waiting =
    saved.cluster === cluster
      ? []
      : saved.volumes.filter(({ metadata }) => !present.some(({ name }) => name === metadata.name));
  return writeSaved(run, waiting.length === 0 ? { cluster, volumes } : { volumes: [...volumes, ...waiting] });
}

/** Saves them for the next cluster, which has this one's UID if it is restored from a backup. */
export async function saveVolumesBeforeWipe(
  run: StoreRun & Pick<RestoringRun, "castle" | "effects" | "infrastructure" | "now" | "report">,
  mayAnswer = true,
): Promise<void> {
  const answer = mayAnswer
    ? await queryRunningCluster(run, (api, signal) => saveExternalVolumes({ ...run, signal }, api))
    : undefined;
  const hasSaved =
    answer !== undefined &&
    (await queryRunningCluster(run, (api, signal) =>
      saveClaims({ ...run, signal }, api, run.now()).then(() => true),
    ));
  if (hasSaved !== true) await markClaimsUnknown(run);
  const { cluster, volumes } = await readSavedVolumes(run);
  if (cluster === undefined || volumes.length === 0) return;
  await runStep(run.report, { id: "save-external-volumes", title: "External volumes saved" }, async () => {
    await writeSaved(run, { volumes });
    const detail = describeVolumes(volumes);
    if (answer !== undefined) return { detail };
    return { detail: `the cluster does not respond; saved earlier: ${detail}`, incomplete: true };
  });
}

type RestoreRun = StoreRun & Pick<RestoringRun, "report" | "timeout" | "snapshot">;

/**
 * Creates the saved volumes in a new cluster, each reserved for its claim. Has to run before anything creates or applies
 * claims, and before `runMigrations`, which leaves their fields to the application's tools.
 */
export async function restoreExternalVolumes(run: RestoreRun, api: KubernetesApi): Promise<void> {
  const { report, signal } = run;
  const { cluster, volumes } = await readSavedVolumes(run);
  if (run.snapshot !== undefined) await withApiRetry(run, () => deleteCsiAttachments(api, signal));
  if (volumes.length === 0 || cluster === (await withApiRetry(run, () => readClusterUid(api, signal))))
    return;
  await runStep(report, { id: "external-volumes", title: "External volumes restored" }, () =>
    withApiRetry(run, async () => {
      await createMissing(api, volumes, signal);
      await saveExternalVolumes(run, api);
      return { detail: describeVolumes(volumes) };
    }),
  );
}

async function createMissing(
  api: KubernetesApi,
  volumes: readonly VolumeObject[],
  signal: AbortSignal,
): Promise<void> {
  const present = await listForeignVolumes(api, signal);
  const taken = new Set(
    present.filter(({ object }) => object.status?.phase === "Bound").map(({ claim }) => claim),
  );
  const path = listPath(PersistentVolumes) + MANAGER_QUERY;
  for (const volume of volumes) {
    const { metadata, spec } = volume;
    if (present.some(({ name }) => name === metadata.name)) continue;
    // If a restored etcd binds the claim to another volume, this one becomes Released and keeps its data.
    const release = taken.has(formatClaimRef(volume) ?? "")
      ? { claimRef: { ...spec.claimRef, uid: "replaced" }, persistentVolumeReclaimPolicy: "Retain" }
      : {};
    const body = { apiVersion: "v1", kind: "PersistentVolume", metadata, spec: { ...spec, ...release } };
    const response = await api.call({ method: "POST", path, body, signal });
    if (response.status !== 201 && response.status !== 409) throw unexpectedResponseError(path, response);
  }
}

function describeVolumes(volumes: readonly VolumeObject[]): string {
  return volumes.map((volume) => formatClaimRef(volume) ?? volume.metadata.name).join(", ");
}

/** @throws CastleError secrets/unreadable */
export async function readSavedVolumes({ store }: ReadingRun): Promise<SavedVolumes> {
  const more = ". If the cluster is running, castle up then records its current volumes";
  return (await readIntactRecord(store, "external-volumes", savedVolumesShape, more)) ?? { volumes: [] };
}

async function writeSaved({ store }: StoreRun, saved: SavedVolumes): Promise<boolean> {
  const text = JSON.stringify(saved);
  if ((await store.get("external-volumes"))?.reveal() === text) return false;
  await store.put({ "external-volumes": new Secret(text) });
  return true;
}

/** A restored etcd lists disks as attached that no longer are. Without these objects, Kubernetes attaches them again. */
async function deleteCsiAttachments(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  const items = await list(api, VolumeAttachments, { signal });
  for (const { metadata } of items.filter(({ spec }) => spec.attacher === PROXMOX_DRIVER)) {
    await remove(api, VolumeAttachments, { name: metadata.name, signal });
  }
}
