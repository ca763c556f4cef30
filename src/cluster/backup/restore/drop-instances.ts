/* Removes instances of a CloudNativePG cluster, so that the operator clones new ones. */
import { listPath } from "../../../clients/kubernetes/model/kind.ts";
import { PostgresClusters } from "../../../clients/kubernetes/model/operators.ts";
import { type Api, find } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims } from "../../../clients/kubernetes/model/storage.ts";
import { Jobs } from "../../../clients/kubernetes/model/workload.ts";
import { changeIfExists } from "../../../clients/kubernetes/read-resource.ts";
import type { Claim } from "../../../manifests/platform/storage/layout.ts";
import { tryPoll } from "../../../support/poll.ts";
import { INSTANCE } from "../volumes/claims/base-backup.ts";
import { dropClaim, reserveVolume } from "../volumes/claims/definitions.ts";
import { readLabel } from "../volumes/holds.ts";
import { stopPods, type VolumeAccess } from "../volumes/stop-workloads.ts";
import type { Member } from "./recovery-session.ts";

interface Reader {
  readonly api: Api;
  readonly signal: AbortSignal;
}

/** An operator that takes longer is not running, and sees the deletions when it starts. */
const OPERATOR_TIMEOUT_MS = 30_000;

/** @param members all claims of those instances */
export async function dropInstances(
  access: VolumeAccess,
  cluster: Claim,
  members: readonly Member[],
): Promise<void> {
  if (members.length === 0) return;
  for (const member of members) {
    const { claim, mounted, hasData, recovery } = member;
    await mounted.release();
    // The operator may already be cloning to a new claim with this name, and would wait for that Job forever.
    await deleteJobs(access, claim.namespace, readLabel(member, INSTANCE));
    await stopPods(access, [claim]);
    const retains = hasData && recovery.overwrites !== true;
    await dropClaim(access, claim, retains);
    if (!retains) await reserveVolume(access.api, mounted.volume.metadata.name, claim, access.signal);
  }
  await awaitOperator(
    access,
    cluster,
    members.map(({ claim }) => claim),
  );
}

/**
 * The operator keeps trying to create a pod for each claim that its status lists as dangling or unusable. If the hold on
 * pg-1 ended during such an attempt, the pod pg-1 would wait for its deleted claim forever, and the operator for that pod.
 */
export async function awaitOperator(
  { api, signal }: Reader,
  cluster: Claim,
  dropped: readonly Claim[],
): Promise<void> {
  const hasNoticed = async () => {
    const status = (await find(api, PostgresClusters, { ...cluster, signal }))?.status;
    const listed = new Set([...(status?.danglingPVC ?? []), ...(status?.unusablePVC ?? [])]);
    for (const claim of dropped.filter(({ name }) => listed.has(name)))
      if ((await find(api, PersistentVolumeClaims, { ...claim, signal })) === undefined) return undefined;
    return true;
  };
  await tryPoll(hasNoticed, { interval: 200, timeout: OPERATOR_TIMEOUT_MS, signal });
}

export function deleteJobs(
  { api, signal }: VolumeAccess,
  namespace: string,
  instance: string,
): Promise<void> {
  const labelSelector = `${INSTANCE}=${instance}`;
  const path = `${listPath(Jobs, { namespace, labelSelector })}&propagationPolicy=Background`;
  return changeIfExists(api, { method: "DELETE", path, signal });
}
