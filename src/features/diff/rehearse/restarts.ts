import { z } from "zod";
import { Secrets } from "../../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { isOwnedBy, isReady, isTerminating, objectShape } from "../../../clients/kubernetes/model/meta.ts";
import { findOwner, findWorkload, type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, find, list, listMetadata, remove } from "../../../clients/kubernetes/model/read.ts";
import { changeIfExists } from "../../../clients/kubernetes/read-resource.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { tryPoll } from "../../../support/poll.ts";
import { nameOwner, type TwinObjects } from "./checks.ts";
import type { Scope } from "./scope.ts";
import { listLeaves } from "../../../spec/config-tree.ts";

interface Twin extends Pick<CastleRun, "report" | "signal" | "timeout"> {
  readonly api: Api;
  readonly scope: Scope;
}

const WholePods = { ...Pods, shape: objectShape.extend({ spec: z.unknown() }) };

/** Ends a Helm action that would otherwise wait for a failed pod until its timeout. */
export async function restartHelm({ api, scope, signal, timeout }: Twin): Promise<void> {
  const labelSelector = "owner=helm,status in (pending-install,pending-upgrade,pending-rollback)";
  if ((await listMetadata(api, Secrets, { labelSelector, signal })).length === 0) return;
  for (const pod of await list(api, Pods, { namespace: scope.flux, signal })) {
    if (findOwner(pod)?.name.startsWith("helm-controller") !== true) continue;
    await changeIfExists(api, {
      method: "DELETE",
      path: `${objectPath(Pods, pod.metadata)}?gracePeriodSeconds=1`,
      signal,
    });
    const isGone = async () =>
      (await find(api, Pods, { ...pod.metadata, signal })) === undefined || undefined;
    await tryPoll(isGone, { interval: 500, timeout, signal });
  }
}

/**
 * A pod that keeps running hides a failure until its next start. This restarts those that read a changed ConfigMap or
 * Secret, and in a revert those that outlived a failed rollout, because the data may have changed under them.
 * @param earlier the pods from before the stage
 */
export async function restartStalePods(
  { api, scope, signal }: Twin,
  earlier: readonly Pod[],
  isRevert: boolean,
): Promise<void> {
  for (const pod of earlier.filter(
    (one) => findWorkload(one) !== undefined && scope.tested.has(one.metadata.namespace),
  )) {
    const key = { ...pod.metadata, signal };
    const current = await find(api, WholePods, key);
    if (current?.metadata.uid !== key.uid) continue;
    const readsChanged = listLeaves(current.spec).some(({ path, value }) => {
      const [, kind] = /(configMap|secret)\w*\.(?:name|secretName)$/.exec(path.join(".")) ?? [];
      return (
        kind !== undefined &&
        scope.changed.has(`${kind === "secret" ? "Secret" : "ConfigMap"} ${key.namespace}/${String(value)}`)
      );
    });
    if (readsChanged || (isRevert && scope.changed.has(nameOwner(pod)))) await remove(api, Pods, key);
  }
}

/** A StatefulSet does not replace a pod that is not ready, even after a revert. */
export async function replaceStuckPods(
  { api, report, signal }: Twin,
  { pods, workloads }: TwinObjects,
  leftovers: ReadonlySet<string>,
): Promise<void> {
  for (const pod of pods.filter(
    (one) => leftovers.has(one.metadata.uid) && !isReady(one) && !isTerminating(one),
  )) {
    const { namespace, name, labels } = pod.metadata;
    const owner = workloads.find((one) => one.kind === "StatefulSet" && isOwnedBy(pod, one));
    if (owner === undefined || owner.status.updateRevision === labels["controller-revision-hash"]) continue;
    await remove(api, Pods, { namespace, name, signal });
    report({
      type: "warning",
      message: `${nameOwner(pod)} keeps its failed pod after a revert, so castle deleted the pod`,
      hint: `after a real revert: kubectl -n ${namespace} delete pod ${name}`,
    });
  }
}
