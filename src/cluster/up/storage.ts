import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { applyObjects } from "../../clients/kubernetes/apply.ts";
import { get, list } from "../../clients/kubernetes/model/read.ts";
import { countPods, isObserved, isRolledOut } from "../../clients/kubernetes/model/rollout.ts";
import { StorageClasses } from "../../clients/kubernetes/model/storage.ts";
import { DaemonSets, Deployments } from "../../clients/kubernetes/model/workload.ts";
import { changeIfExists } from "../../clients/kubernetes/read-resource.ts";
import { Resources } from "../../clients/kubernetes/resources.ts";
import { listUnreadyPods, retryFailedPulls } from "../../clients/kubernetes/unready-pods.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { poll } from "../../support/poll.ts";
import { planAdoption } from "../volumes/adoption.ts";
import { loadAgent } from "../volumes/agent-bundle.ts";
import { claimOrphanedDatabases } from "../backup/volumes/claims/orphaned-databases.ts";
import { readClusterUid } from "../volumes/foreign.ts";
import { listHolds, releaseHolds } from "../backup/volumes/holds.ts";
import { type Disk, readDisks } from "../volumes/inventory.ts";
import { adoptedMarker, NODE_STATE_PATH, FORMER_ADOPTED_MARKER } from "../../formats/cluster/data-disk.ts";
import {
  formatClaim,
  MOVER,
  parseClaim,
  STORAGE_CLASS,
  STORAGE_NAMESPACE,
  type VolumeLocation,
} from "../../manifests/platform/storage/layout.ts";
import { runInMover } from "../volumes/mover.ts";
import { isSameClaim } from "../volumes/names.ts";
import { isPaused } from "../backup/volumes/paused-workloads.ts";
import { bindVolume, listPersistentVolumes } from "../volumes/persistent-volumes.ts";
import {
  buildStorageObjects,
  DEFAULT_CLASS,
  NAMESPACE_OBJECT,
  PROVISIONER,
} from "../volumes/storage-class.ts";
import { requireAgreement } from "../infrastructure/agreement.ts";
import { withApiRetry } from "../infrastructure/cluster-access.ts";
import { PROVISIONER_NAME } from "../../formats/kubernetes-keys.ts";
import type { UpRun } from "./up-run.ts";

type StorageRun = Pick<
  UpRun,
  | "castle"
  | "confirm"
  | "dropsStorage"
  | "listBackedUpVolumes"
  | "report"
  | "restoreVolumes"
  | "signal"
  | "snapshot"
  | "timeout"
>;

const STEP = { id: "storage", title: "Storage class and volumes" };

/** Installs the storage class and binds claims to the data on the disks, or removes a class that the spec no longer has. */
export async function reconcileStorage(run: StorageRun, api: KubernetesApi): Promise<void> {
  if (listStorageNodes(run.castle).length > 0)
    await runStep(run.report, STEP, () => installStorage(run, api));
  else if (run.snapshot === undefined || run.dropsStorage === true)
    await withApiRetry(run, () => removeStorage(run, api));
}

async function installStorage(run: StorageRun, api: KubernetesApi): Promise<{ detail: string }> {
  const { castle, report, signal } = run;
  const nodes = listStorageNodes(castle).map(({ name }) => name);
  const uid = await withApiRetry(run, () => readClusterUid(api, signal));
  const marker = adoptedMarker(uid);
  const objects = buildStorageObjects(listStorageNodes(castle), await loadAgent("binder"), uid);
  // After a restore, the nodes may still have the marker of the former etcd, so the provisioner stays paused for now.
  const isRestored = await withApiRetry(run, () => isPaused(api, Deployments, PROVISIONER, signal));
  const deferred = objects.filter(({ kind }) => isRestored && kind === "Deployment");
  await withApiRetry(run, async () => {
    const due = objects.filter((object) => !deferred.includes(object));
    await applyObjects(api, [NAMESPACE_OBJECT, ...due], { force: true, signal });
    await retryFailedPulls(api, await listUnreadyPods(api, signal, STORAGE_NAMESPACE), signal);
    await warnOfOtherDefaults(run, api);
  });
  // A restored etcd reports pods as ready that do not run yet: only a command in each mover shows that it works.
  const waitForDisks = () =>
    waitForWorkload(run, api, MOVER, async () =>
      (await areMoversUpdated(api, signal)) ? readDisks(api, { nodes, signal }) : undefined,
    );
  if (run.restoreVolumes !== undefined) {
    await waitForDisks();
    await run.restoreVolumes(api);
  }
  const disks = await waitForDisks();
  const runOnAll = (script: string) =>
    waitForWorkload(run, api, MOVER, () =>
      Promise.all(nodes.map((node) => runInMover(api, { node, script, signal }))),
    );
  const markers = await runOnAll(`ls ${marker} ${FORMER_ADOPTED_MARKER} 2>/dev/null || true`);
  if (markers.every((found) => found.trim() === "")) {
    await reserveBackedUpVolumes(run, api, disks);
    if (run.snapshot === undefined)
      await withApiRetry(run, () => claimOrphanedDatabases({ api, report, signal }, disks));
  }
  await withApiRetry(run, async () => {
    const holds = await listHolds(api, signal);
    const isRecovered = (volume: VolumeLocation) =>
      holds.some(({ claim, recovery }) => recovery !== undefined && isSameClaim(claim, volume.claim));
    const bound = (await listPersistentVolumes(api, signal)).filter((volume) => !isRecovered(volume));
    const { unbound, warnings } = planAdoption(disks, bound);
    for (const location of unbound) await bindVolume(api, location, signal);
    // Left by an interrupted move or restore, or by a backup that was taken during one.
    await releaseHolds(
      api,
      holds.filter(({ recovery }) => recovery === undefined),
      signal,
    );
    for (const warning of warnings) report({ type: "warning", ...warning });
  });
  await runOnAll(
    `[ -e ${marker} ] || { : >${marker}; sync ${marker} ${NODE_STATE_PATH}; }; rm -f ${FORMER_ADOPTED_MARKER}`,
  );
  if (isRestored) await withApiRetry(run, () => applyObjects(api, deferred, { force: true, signal }));
  await waitForWorkload(
    run,
    api,
    PROVISIONER,
    async () =>
      isRolledOut(await get(api, Deployments, { namespace: STORAGE_NAMESPACE, name: PROVISIONER, signal })) ||
      undefined,
  );
  const found = disks.flatMap(({ volumes }) => volumes).length;
  return { detail: `${found} ${found === 1 ? "volume" : "volumes"}` };
}

/**
 * In a new etcd, gives each claim whose data is only in a backup a PersistentVolume without a folder. Its pods then wait
 * for `castle volumes restore` or `castle volumes delete`, instead of starting empty.
 */
async function reserveBackedUpVolumes(
  run: StorageRun,
  api: KubernetesApi,
  disks: readonly Disk[],
): Promise<void> {
  const { report, signal } = run;
  // A disk gets its ID in its first backup.
  const isNew = async ({ node, volumes }: Disk) =>
    volumes.length === 0 &&
    (await runInMover(api, { node, script: "readlink disk-id || true", signal })).trim() === "";
  const backedUp = await run.listBackedUpVolumes?.().catch(async (error: unknown) => {
    if (!isFailure(error)) throw error;
    const what = `start applications without knowing whether their data is only in a backup: ${error.message}`;
    report({ type: "warning", message: `The backups cannot be listed: ${error.message}` });
    if ((await Promise.all(disks.map(isNew))).includes(true))
      await requireAgreement(run, what, error.hint ?? "castle backup list");
    return [];
  });
  await withApiRetry(run, async () => {
    const locations = [
      ...disks.flatMap((disk) => [...disk.volumes, ...disk.incoming, ...disk.replaced]),
      ...(await listPersistentVolumes(api, signal)),
    ];
    const present = new Set(locations.map(({ claim }) => formatClaim(claim)));
    for (const volume of backedUp ?? []) {
      const [claim, disk] = [
        parseClaim(volume.claim),
        disks.find(({ node }) => node === volume.node) ?? disks[0],
      ];
      if (claim !== undefined && disk !== undefined && !present.has(volume.claim))
        await bindVolume(api, { claim, node: disk.node }, signal);
    }
  });
}

/** Their readiness is not awaited, because a command in each of them follows. */
async function areMoversUpdated(api: KubernetesApi, signal: AbortSignal): Promise<boolean> {
  const movers = await get(api, DaemonSets, { namespace: STORAGE_NAMESPACE, name: MOVER, signal });
  const { updated, wanted } = countPods(movers);
  return isObserved(movers) && updated >= wanted;
}

function waitForWorkload<T>(
  run: StorageRun,
  api: KubernetesApi,
  name: string,
  check: () => Promise<T | undefined>,
): Promise<T> {
  const { report, signal } = run;
  // The nodes pull the images first.
  const timeout = 2 * run.timeout;
  let state = "";
  const attempt = async () => {
    let problem = `waiting for the ${name}`;
    const noteFailure = (error: unknown) => {
      if (!isFailure(error) || !error.code.endsWith("/unreachable")) throw error;
      problem = error.message;
      return undefined;
    };
    const result = await check().catch(noteFailure);
    if (result !== undefined) return result;
    const pods = await listUnreadyPods(api, signal, STORAGE_NAMESPACE).catch(noteFailure);
    const pod = pods?.find(({ owner }) => owner?.name === name);
    const message = pod === undefined ? problem : `${pod.name}: ${pod.reason}`;
    if (message !== state) report({ type: "progress", id: STEP.id, message });
    state = message;
    return undefined;
  };
  const onTimeout = () =>
    new CastleError("lifecycle/timed-out", {
      message: `Storage was not ready within ${timeout / 1000} s, so new claims may stay Pending: ${state}`,
      hint: `castle kubectl -- -n ${STORAGE_NAMESPACE} describe pods -l app.kubernetes.io/name=${name}; fix the cause, then run the same command again`,
    });
  return poll(attempt, { interval: 500, maxInterval: 2_000, timeout, signal, onTimeout });
}

async function warnOfOtherDefaults({ report, signal }: StorageRun, api: KubernetesApi): Promise<void> {
  for (const { metadata } of await list(api, StorageClasses, { signal })) {
    if (metadata.name === STORAGE_CLASS || metadata.annotations[DEFAULT_CLASS] !== "true") continue;
    report({
      type: "warning",
      message: `Both ${STORAGE_CLASS} and ${metadata.name} are default storage classes. A new claim gets the newer one, so after a rebuild it may not find its data`,
      hint: `set storageClassName in each claim, or remove the annotation ${DEFAULT_CLASS} from ${metadata.name}`,
    });
  }
}

/** The class is deleted last, so that the next run finishes an interrupted removal. */
async function removeStorage({ report, signal }: StorageRun, api: KubernetesApi): Promise<void> {
  if (
    !(await list(api, StorageClasses, { signal })).some(({ provisioner }) => provisioner === PROVISIONER_NAME)
  )
    return;
  await runStep(report, STEP, async () => {
    const resources = new Resources(api);
    for (const object of buildStorageObjects([], await loadAgent("binder"))) {
      const path = await resources.path(object, signal);
      await changeIfExists(api, { method: "DELETE", path, signal });
    }
    return { detail: "removed" };
  });
}
