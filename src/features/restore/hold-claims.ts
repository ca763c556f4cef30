import type { SavedClaim } from "../../formats/backup/contents.ts";
import { pauseRemediation } from "../../clients/flux/remediation.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { listClaimNames, type Pod, Pods, UNFINISHED } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { moveRecovery } from "../../cluster/backup/restore/move-volume.ts";
import type { RecoveryRun } from "../../cluster/backup/restore/recovery-run.ts";
import { toRecovery } from "../../cluster/backup/restore/restore-effects.ts";
import { mergeClaims } from "../../cluster/backup/restore/saved-claims.ts";
import { nameSaved, readDefinitions } from "../../cluster/backup/volumes/claims/definitions.ts";
import { listRecoveries, placeRecoveries } from "../../cluster/backup/volumes/holds.ts";
import type { Recovery } from "../../formats/cluster/hold.ts";
import { readBarePods } from "../../cluster/backup/volumes/bare-pods.ts";
import type { RestoreSource } from "./plan.ts";
import { killPod } from "../../clients/kubernetes/model/write.ts";

/**
 * In a restored etcd, replaces the pauses of `pauseWorkloads` with holds.
 * @param lost the claims whose nodes are new or wiped
 */
export async function holdRestoredClaims(
  { effects = [], recovery: progress, signal }: RecoveryRun,
  api: KubernetesApi,
  { contents, move, volumes }: RestoreSource,
  lost: readonly string[],
): Promise<void> {
  const names = listHeld({ move, volumes });
  const earlier = (await listRecoveries(api, signal)).map(({ recovery }) => recovery);
  // The pods of the class castle wait for their folders without a hold.
  if (volumes?.held.some((volume) => volume.source === undefined)) await pauseRemediation(api, signal);
  if (names.length + earlier.length === 0) return;
  const pods = await list(api, Pods, { signal });
  const paused = pods.filter(({ spec }) => listClaimNames(spec).some((name) => name !== name.toLowerCase()));
  const definitions = [
    ...(contents.manifest.claims?.definitions ?? []),
    ...(await readDefinitions(api, signal)),
  ].filter((one) => names.includes(nameSaved(one)));
  // A backup that was taken without the API also lists the volumes of deleted claims.
  for (const name of names)
    if (definitions.every((one) => nameSaved(one) !== name)) progress?.checked.add(name);
  const recoveries: Recovery[] = [];
  for (const saved of mergeClaims(
    definitions,
    earlier.map((one) => one.saved),
  )) {
    const name = nameSaved(saved);
    const bare =
      earlier.find((one) => nameSaved(one.saved) === name)?.pods ??
      (await readBarePods(
        api,
        paused.filter((pod) => usesHiddenClaim(pod, saved)),
        signal,
      ));
    const recovery = {
      ...toRecovery(saved, effects),
      // A claim that this backup lacks gets the data of an earlier one.
      backup: volumes?.backup,
      isLost: lost.includes(name),
      pods: bare,
    };
    const place = move.claims.find(({ volume }) => volume.claim === name);
    recoveries.push(place === undefined ? recovery : moveRecovery(recovery, place.node, place.mapped));
  }
  await placeRecoveries(api, recoveries, signal);
  // Controllers may have created further pods, which the scheduler has not placed yet.
  for (const pod of await list(api, Pods, { fieldSelector: UNFINISHED, signal })) {
    const { metadata, spec } = pod;
    if (listClaimNames(spec).some((name) => names.includes(`${metadata.namespace}/${name.toLowerCase()}`)))
      await killPod(api, metadata, signal);
  }
}

/** The claims whose pods wait under a hold. A folder that moves between data disks needs none. */
export function listHeld({ move, volumes }: Pick<RestoreSource, "move" | "volumes">): readonly string[] {
  const moved = move.claims.flatMap(({ volume, isOwn, mapped }) =>
    isOwn && mapped === undefined ? [] : volume.claim,
  );
  return [...new Set([...(volumes?.claims ?? []), ...moved])];
}

function usesHiddenClaim({ metadata, spec }: Pod, { claim }: SavedClaim): boolean {
  const { namespace, name } = claim.metadata;
  return metadata.namespace === namespace && listClaimNames(spec).includes(name.toUpperCase());
}
