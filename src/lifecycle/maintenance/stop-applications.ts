import type { StepResult } from "../../journal/step.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import { Nodes } from "../../kubernetes/model/core.ts";
import { objectPath } from "../../kubernetes/model/kind.ts";
import { formatId, isReady } from "../../kubernetes/model/meta.ts";
import { findOwner, type Pod, Pods, UNFINISHED } from "../../kubernetes/model/pod.ts";
import { list } from "../../kubernetes/model/read.ts";
import { VolumeAttachments } from "../../kubernetes/model/storage.ts";
import { isMovable } from "../../kubernetes/node-removal.ts";
import { mapLimit } from "../../support/map-limit.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../castle-run.ts";

/** The folder in which a CSI driver registers with the kubelet. */
const CSI_REGISTRY = /\/plugins_registry\/?$/;

/**
 * The pods that `castle stop` deletes first. The others stop with their node: those that no controller would recreate,
 * and those in kube-system and in the namespaces of storage drivers, which applications need until they have stopped.
 */
export function selectApplications(pods: readonly Pod[]): readonly Pod[] {
  const drivers = pods.filter(({ spec }) =>
    spec.volumes.some(({ hostPath }) => CSI_REGISTRY.test(hostPath?.path ?? "")),
  );
  const later = new Set(["kube-system", ...drivers.map(({ metadata }) => metadata.namespace)]);
  return pods.filter(
    (pod) =>
      pod.spec.nodeName !== undefined &&
      isMovable(pod) &&
      findOwner(pod) !== undefined &&
      !later.has(pod.metadata.namespace),
  );
}

/** Milliseconds for storage drivers to detach the volumes. A DaemonSet may keep one attached. */
const DETACH_TIMEOUT_MS = 30_000;
const MAX_NAMES = 5;

/**
 * Deletes the pods of cordoned nodes regardless of disruption budgets, and waits until their volumes are detached.
 * @param timeout milliseconds after which the kubelets kill what is left
 */
export async function stopApplications(
  { report, signal }: Pick<CastleRun, "report" | "signal">,
  api: KubernetesApi,
  timeout: number,
): Promise<StepResult> {
  const end = performance.now() + timeout;
  const [all, nodes] = await Promise.all([
    list(api, Pods, { fieldSelector: UNFINISHED, signal }),
    list(api, Nodes, { signal }),
  ]);
  const pods = selectApplications(all);
  await mapLimit(pods, PARALLEL_REQUESTS, ({ metadata, spec }) => {
    const seconds = Math.max(1, Math.floor((end - performance.now()) / 1000));
    const body = {
      gracePeriodSeconds: Math.min(spec.terminationGracePeriodSeconds, seconds),
      preconditions: { uid: metadata.uid },
    };
    return api.call({ method: "DELETE", path: objectPath(Pods, metadata), body, signal });
  });
  // Nobody reports the end of a pod on a node that is off.
  const ready = new Set(nodes.filter(isReady).map(({ metadata }) => metadata.name));
  const awaited = new Set(
    pods.filter(({ spec }) => ready.has(spec.nodeName ?? "")).map(({ metadata }) => metadata.uid),
  );
  const haveEnded = async () => {
    const left = (await list(api, Pods, { fieldSelector: UNFINISHED, signal })).filter(({ metadata }) =>
      awaited.has(metadata.uid),
    );
    const message = `waiting for ${left.slice(0, MAX_NAMES).map(formatId).join(", ")}`;
    if (left.length === 0) return true;
    report({
      type: "progress",
      id: "applications",
      message,
      done: awaited.size - left.length,
      total: awaited.size,
    });
    return undefined;
  };
  await tryPoll(haveEnded, { interval: 500, timeout: Infinity, signal });
  const areDetached = async () => (await list(api, VolumeAttachments, { signal })).length === 0 || undefined;
  const isDetached = await tryPoll(areDetached, { interval: 500, timeout: DETACH_TIMEOUT_MS, signal });
  return {
    detail: `${pods.length} pods${isDetached ? "" : "; some volumes are still attached"}`,
    incomplete: !isDetached,
  };
}

const PARALLEL_REQUESTS = 16;
