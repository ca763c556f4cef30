import { findOwner, hasFinished, type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, get } from "../../../clients/kubernetes/model/read.ts";
import { createObject } from "../../../clients/kubernetes/model/write.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { savedPodShape } from "../../../formats/backup/contents.ts";
import { TEMPORARY_LABEL } from "../../../formats/kubernetes-keys.ts";
import { type Recovery, RECOVERY_PREFIX } from "../../../formats/cluster/hold.ts";
import type { RecoveryHold } from "./holds.ts";
import type { VolumeAccess } from "./stop-workloads.ts";

/* No controller creates a bare pod again, so the hold of its claim keeps its definition. */

const WholePods = { ...Pods, shape: savedPodShape };

/** The definitions of those of the pods that have no controller. */
export async function readBarePods(
  api: Api,
  pods: readonly Pod[],
  signal: AbortSignal,
): Promise<NonNullable<Recovery["pods"]>> {
  const bare = pods.filter(
    (pod) => findOwner(pod) === undefined && !hasFinished(pod) && !(TEMPORARY_LABEL in pod.metadata.labels),
  );
  const objects = await Promise.all(bare.map(({ metadata }) => get(api, WholePods, { ...metadata, signal })));
  return objects.map((object) => savedPodShape.parse(JSON.parse(JSON.stringify(object, revert))));
}

/** A restore has written the names of the claims in upper case, to pause the pod. */
function revert(key: string, value: unknown) {
  if (key === "nodeName" || key === "ephemeralContainers") return undefined;
  return key === "claimName" && typeof value === "string" ? value.toLowerCase() : value;
}

export async function createBarePods(
  { api, report, signal }: VolumeAccess,
  holds: readonly RecoveryHold[],
): Promise<void> {
  for (const pod of holds.flatMap(({ recovery }) => recovery.pods ?? [])) {
    await createObject(api, Pods, pod, signal).catch((error: unknown) => {
      // If the hold of another claim still refuses the pod, it is created when that hold is released.
      if (!isFailure(error) || error.code !== "kubernetes/rejected") throw error;
      if (!error.message.includes(RECOVERY_PREFIX)) report({ type: "warning", message: error.message });
    });
  }
}
