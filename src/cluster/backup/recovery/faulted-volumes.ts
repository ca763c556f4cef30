import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { LonghornReplicas } from "../../../clients/kubernetes/model/operators.ts";
import { listIfServed } from "../../../clients/kubernetes/model/read.ts";
import type { RecoveryHold } from "../volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import type { VolumeAccess } from "../volumes/stop-workloads.ts";

/** If a restore has left a Longhorn volume faulted, its last writes are still on a disk, so no hint may delete that volume. */
export async function explainFaultedVolumes(
  { api, signal }: Pick<VolumeAccess, "api" | "signal">,
  group: readonly RecoveryHold[],
  error: CastleError,
): Promise<CastleError> {
  if (/^(?:backup\/|secrets\/|lifecycle\/needs-yes)/.test(error.code)) return error;
  const replicas = (await listIfServed(api, LonghornReplicas, { signal }).catch(ignoreFailure)) ?? [];
  const faulted = group.filter(({ recovery: { saved } }) => {
    const own = replicas.filter(({ spec }) => spec.volumeName === saved.claim.spec.volumeName);
    return (
      own.length > 0 &&
      own.every(({ spec }) => spec.healthyAt === "" && spec.lastHealthyAt !== "" && spec.failedAt !== "")
    );
  });
  if (faulted.length === 0) return error;
  const commands = faulted.map(
    ({ claim, recovery: { saved } }) =>
      `castle volumes restore ${formatClaim(claim)} --class ${saved.claim.spec.storageClassName || "CLASS"}`,
  );
  return new CastleError("volume/not-restored", {
    message: `${error.message}. The Longhorn volume of ${faulted.map(({ claim }) => formatClaim(claim)).join(", ")} is faulted, and its disks may have newer data than the backup`,
    hint: `if a restore of the cluster could not read a disk, repeat that restore once all nodes respond and all disks are mounted; it reverts the Kubernetes objects again. Otherwise, restore the backup to a new volume, which keeps the faulted one: ${commands.join(" && ")}`,
    cause: error,
  });
}
