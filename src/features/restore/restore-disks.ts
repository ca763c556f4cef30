import type { HeldVolume } from "../../formats/backup/contents.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { asSubsteps } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { remove } from "../../clients/kubernetes/model/read.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { Decision } from "../../cluster/backup/restore/choose-snapshots.ts";
import { withApiRetry } from "../../cluster/infrastructure/cluster-access.ts";
import { restoreAllVolumes } from "../../cluster/backup/restore/restore-volumes.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { type Consumer, listConsumers } from "../../cluster/volumes/consumers.ts";
import { readDisks } from "../../cluster/volumes/inventory.ts";
import { selectByClaim } from "../../cluster/volumes/persistent-volumes.ts";
import type { VolumeRepository } from "../../cluster/backup/volumes/repository.ts";
import { placeVolumes, type VolumeRestore } from "../../cluster/backup/restore/place-volumes.ts";

export interface VolumesToRestore {
  readonly held: readonly HeldVolume[];
  /** The claims that the backup itself lacks. Those with a copy in an earlier backup are in `held` too. */
  readonly lacking: readonly Decision[];
  /** The claims of the databases that are left to their WAL archives. */
  readonly archived: readonly string[];
  /** The claims that are restored under a hold, and the backup's path or address for that. */
  readonly claims: readonly string[];
  readonly backup: string;
  /** Undefined if the backup has no volume. */
  readonly repository: VolumeRepository | undefined;
  readonly overwrite: boolean;
}

/** Restores a backup's volumes to the data disks of the cluster that was restored from it. */
export async function restoreDisks(
  run: CastleRun,
  api: KubernetesApi,
  { held, repository, overwrite }: VolumesToRestore & { readonly repository: VolumeRepository },
  command: string,
): Promise<readonly VolumeRestore[]> {
  const { castle, effects = [], signal } = run;
  const disks = await readDisks(api, { nodes: listStorageNodes(castle).map(({ name }) => name), signal });
  const consumers = await withApiRetry(run, () => listConsumers(api, signal));
  const plan = placeVolumes(held, { disks, consumers, bindings: [] }, overwrite);
  await withApiRetry(run, () => deleteBlockingObjects(run, api, plan, consumers));
  const report = asSubsteps("storage", run.report);
  try {
    await restoreAllVolumes({ api, report, signal, repository, disks, command, effects }, plan);
    return plan;
  } catch (error) {
    if (!isFailure(error)) throw error;
    // The usual advice for a full disk includes castle up, which cannot run during a restore.
    const fix = error.code === "volume/disk-full" ? "increase storage.size" : (error.hint ?? "fix the cause");
    throw new CastleError(error.code, {
      message: error.message,
      hint: `${fix}. To finish the restore: ${command} (--skip-volumes finishes without the remaining volumes)`,
      details: error.details,
      cause: error,
    });
  }
}

/** The user cannot delete these objects beforehand, because each run brings them back from the backup. */
async function deleteBlockingObjects(
  { report, signal }: CastleRun,
  api: KubernetesApi,
  plan: readonly VolumeRestore[],
  consumers: readonly Consumer[],
): Promise<void> {
  for (const { claim, pod, isManaged } of consumers) {
    if (isManaged || selectByClaim(plan, claim)[0]?.action !== "replaced") continue;
    await remove(api, Pods, { namespace: claim.namespace, name: pod, signal });
    report({
      type: "warning",
      message: `The pod ${claim.namespace}/${pod} was deleted to replace its volume ${claim.name}`,
      hint: "recreate the pod if no controller manages it",
    });
  }
}
