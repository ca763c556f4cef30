import pMap from "p-map";
import { z } from "zod";
import type { StepResult } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { objectPath } from "../../clients/kubernetes/model/kind.ts";
import { formatId, isReady } from "../../clients/kubernetes/model/meta.ts";
import { findOwner, type Pod, Pods, UNFINISHED } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { VolumeAttachments } from "../../clients/kubernetes/model/storage.ts";
import { isMovable } from "../../clients/kubernetes/node-removal.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import { selectWebhooks } from "../../clients/kubernetes/webhook-pods.ts";
import { runsOn } from "../../cluster/node/drain/placement.ts";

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
  // Nobody reports the end of a pod on a node that is off.
  const ready = nodes.filter(isReady).map(({ metadata }) => metadata.name);
  const deletion = { report, signal, api, ready };
  // A webhook may have to admit the deletion of other pods, and the changes that their operators make.
  const webhooks = await selectWebhooks(api, pods, signal);
  const reserved = webhooks.length === 0 ? 0 : Math.min(WEBHOOK_TIMEOUT_MS, timeout / 4);
  const refusals = [
    ...(await deletePods(
      deletion,
      pods.filter((pod) => !webhooks.includes(pod)),
      end - reserved,
    )),
    ...(await deletePods(deletion, webhooks, end)),
  ];
  if (refusals.length > 0) {
    const message = `These pods could not be deleted, and stop with their nodes: ${refusals.slice(0, MAX_NAMES).join("; ")}`;
    report({ type: "warning", message });
    return { detail: `${pods.length - refusals.length} of ${pods.length} pods`, incomplete: true };
  }
  const areDetached = async () => (await list(api, VolumeAttachments, { signal })).length === 0 || undefined;
  const isDetached = await tryPoll(areDetached, { interval: 500, timeout: DETACH_TIMEOUT_MS, signal });
  return {
    detail: `${pods.length} pods${isDetached ? "" : "; some volumes are still attached"}`,
    incomplete: !isDetached,
  };
}

const PARALLEL_REQUESTS = 16;
/** Milliseconds of the phase that are kept for the pods of webhooks. */
const WEBHOOK_TIMEOUT_MS = 10_000;
/** Milliseconds for which a refused deletion is repeated. */
const RETRY_TIMEOUT_MS = 15_000;

interface Deletion extends Pick<CastleRun, "report" | "signal"> {
  readonly api: KubernetesApi;
  /** The nodes whose pods are waited for. */
  readonly ready: readonly string[];
}

/**
 * Deletes pods, and waits until they have ended.
 * @param end the value of `performance.now()` at which their grace periods end
 * @returns the pods whose deletion was refused every time, with the reasons
 */
async function deletePods(
  { api, ready, report, signal }: Deletion,
  pods: readonly Pod[],
  end: number,
): Promise<readonly string[]> {
  if (pods.length === 0) return [];
  const pending = new Map(pods.map((pod) => [pod, ""]));
  const request = async (pod: Pod) => {
    const { metadata, spec } = pod;
    const seconds = Math.max(1, Math.floor((end - performance.now()) / 1000));
    const body = {
      gracePeriodSeconds: Math.min(spec.terminationGracePeriodSeconds, seconds),
      preconditions: { uid: metadata.uid },
    };
    const response = await api
      .call({ method: "DELETE", path: objectPath(Pods, metadata), body, signal })
      .catch(ignoreUnreachableApi);
    // 409: another pod has its name by now.
    if (response !== undefined && (response.status < 300 || [404, 409].includes(response.status)))
      pending.delete(pod);
    else pending.set(pod, refusalShape.safeParse(response?.body).data?.message ?? "the API did not respond");
  };
  const areAccepted = async () => {
    await pMap([...pending.keys()], request, { concurrency: PARALLEL_REQUESTS });
    return pending.size === 0 || undefined;
  };
  await tryPoll(areAccepted, {
    interval: 500,
    timeout: Math.min(RETRY_TIMEOUT_MS, (end - performance.now()) / 2),
    signal,
  });
  const awaited = new Set(
    pods.filter((pod) => !pending.has(pod) && runsOn(pod, ready)).map(({ metadata }) => metadata.uid),
  );
  const haveEnded = async () => {
    const left = (await list(api, Pods, { fieldSelector: UNFINISHED, signal })).filter(({ metadata }) =>
      awaited.has(metadata.uid),
    );
    if (left.length === 0) return true;
    const message = `waiting for ${left.slice(0, MAX_NAMES).map(formatId).join(", ")}`;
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
  return [...pending].map(([pod, reason]) => `${formatId(pod)} (${reason})`);
}

const refusalShape = z.object({ message: z.string() });
