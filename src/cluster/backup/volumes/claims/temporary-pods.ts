import { randomUUID } from "node:crypto";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { isFailure } from "../../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../../clients/kubernetes/api.ts";
import { Events, selectEvents } from "../../../../clients/kubernetes/model/core.ts";
import { hasFinished, type Pod, Pods } from "../../../../clients/kubernetes/model/pod.ts";
import { find, list, remove } from "../../../../clients/kubernetes/model/read.ts";
import { createObject } from "../../../../clients/kubernetes/model/write.ts";
import type { KubernetesObject } from "../../../../clients/kubernetes/object.ts";
import { collectOutput, openExec } from "../../../../clients/kubernetes/pod-exec.ts";
import { memoize } from "../../../../support/memoize.ts";
import { type PollOptions, poll } from "../../../../support/poll.ts";
import { quoteMessage } from "../../../../support/quote.ts";
import { UNPRIVILEGED } from "../../../volumes/agent-bundle.ts";
import { NODE_IMAGE, RESTIC_IMAGE } from "../../../../manifests/platform/storage/images.ts";
import {
  type Claim,
  formatClaim,
  MOVER,
  STORAGE_NAMESPACE,
} from "../../../../manifests/platform/storage/layout.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import { TEMPORARY_LABEL } from "../../../../formats/kubernetes-keys.ts";

/** What the pods are for. A lock excludes a second run with the same purpose. */
type Purpose = "backup" | "restore";

/** Where a temporary mover has its node's file systems. */
export const HOST = "/host";

export interface PodWait extends Pick<PollOptions, "timeout" | "startAfter"> {
  /** Receives the reason why the pod does not run yet. True ends the wait. */
  readonly isHopeless?: (reason: string) => boolean;
  /** Runs while the pod is pending. Its error ends the wait. */
  readonly onPending?: () => Promise<void>;
}

const HEARTBEAT = "/dev/shm/heartbeat";
const HEARTBEAT_INTERVAL_MS = 60_000;
/** The pod of a killed run exits by itself, so that it does not keep a volume attached. */
const IDLE = `trap 'exit 0' TERM; touch ${HEARTBEAT}
while [ -n "$(find ${HEARTBEAT} -mmin -5)" ]; do sleep 30 & wait $!; done`;
/** Includes the pull of the image. */
const MOVER_TIMEOUT_MS = 300_000;
const CLEANUP_TIMEOUT_MS = 15_000;

/** The pods through which castle reads and writes the volumes of any class. */
export class TemporaryPods {
  readonly api: KubernetesApi;
  readonly signal: AbortSignal;
  readonly #purpose: Purpose;
  readonly #movers = new Map<string, Promise<Pod>>();
  readonly #heartbeats = new Map<string, NodeJS.Timeout>();

  constructor({ api, signal }: Omit<VolumeAccess, "report">, purpose: Purpose) {
    this.api = api;
    this.signal = signal;
    this.#purpose = purpose;
  }

  /** Deletes the pods of a killed run before the work, and its own afterward. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    await this.#deleteAll(this.signal);
    try {
      return await work();
    } finally {
      for (const timer of this.#heartbeats.values()) clearInterval(timer);
      await Promise.allSettled([this.#deleteAll(AbortSignal.timeout(CLEANUP_TIMEOUT_MS))]);
    }
  }

  /** Starts the node's mover on first use. @returns the name of its pod */
  provideMover(node: string): Promise<string> {
    return this.#provide(node, buildMover(node), {});
  }

  /** The same for the pod in which watchers run. A backup can do without it, and so does not wait for a pull that keeps failing. */
  provideWatcher(node: string): Promise<string> {
    return this.#provide(node, buildWatcher(node), {
      isHopeless: (reason) => reason.includes("ImagePullBackOff"),
    });
  }

  async #provide(node: string, template: Template, wait: Omit<PodWait, "timeout">): Promise<string> {
    const start = () => this.#start(STORAGE_NAMESPACE, template, { ...wait, timeout: MOVER_TIMEOUT_MS });
    return (await memoize(this.#movers, `${template.prefix}/${node}`, start)).metadata.name;
  }

  /** Starts a pod that only keeps the claim mounted. It has no `fsGroup`, which would change the files' owners. */
  mount({ namespace, name }: Claim, placement: object, wait: PodWait): Promise<Pod> {
    const container = {
      securityContext: UNPRIVILEGED,
      resources: { requests: { cpu: "0", memory: "0" }, limits: { cpu: "500m", memory: "64Mi" } },
      volumeMounts: [{ name: "data", mountPath: "/data", readOnly: true }],
    };
    const volumes = [{ name: "data", persistentVolumeClaim: { claimName: name } }];
    return this.#start(namespace, { prefix: "castle", container, spec: { ...placement, volumes } }, wait);
  }

  async delete({ namespace, name }: Claim, signal = this.signal): Promise<void> {
    clearInterval(this.#heartbeats.get(name));
    await remove(this.api, Pods, { namespace, name, signal });
  }

  async #deleteAll(signal: AbortSignal): Promise<void> {
    const labelSelector = `${TEMPORARY_LABEL}=${this.#purpose}`;
    for (const { metadata } of await list(this.api, Pods, { labelSelector, signal }))
      await this.delete(metadata, signal);
  }

  /** @throws CastleError volume/not-mounted, kubernetes/rejected */
  async #start(namespace: string, { prefix, container, spec }: Template, wait: PodWait): Promise<Pod> {
    const { api, signal } = this;
    const key = { namespace, name: `${prefix}-${this.#purpose}-${randomUUID().slice(0, 8)}` };
    const object = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { ...key, labels: { [TEMPORARY_LABEL]: this.#purpose } },
      spec: {
        ...spec,
        restartPolicy: "Never",
        terminationGracePeriodSeconds: 1,
        automountServiceAccountToken: false,
        enableServiceLinks: false,
        containers: [{ image: RESTIC_IMAGE, ...container, name: MOVER, command: ["sh", "-c", IDLE] }],
      },
    };
    const pod = await runPod(this, object, wait).catch(async (error: unknown) => {
      await this.delete(key);
      throw error;
    });
    const command = { namespace, pod: key.name, container: MOVER, command: ["touch", HEARTBEAT], signal };
    const beat = () => void Promise.allSettled([openExec(api, command).then(collectOutput)]);
    this.#heartbeats.set(key.name, setInterval(beat, HEARTBEAT_INTERVAL_MS).unref());
    return pod;
  }
}

interface Template {
  readonly prefix: string;
  readonly container: object;
  readonly spec: object;
}

export function pinTo(nodeName: string): object {
  return { nodeName, tolerations: [{ operator: "Exists" }] };
}

function buildMover(node: string): Template {
  const volumeMounts = [
    { name: "host", mountPath: HOST, mountPropagation: "HostToContainer" },
    { name: "tmp", mountPath: "/tmp" },
  ];
  const volumes = [
    { name: "host", hostPath: { path: "/" } },
    { name: "tmp", emptyDir: {} },
  ];
  const env = [{ name: "DISKLESS", value: "true" }];
  return {
    prefix: MOVER,
    container: { securityContext: { privileged: true }, env, volumeMounts },
    spec: { ...pinTo(node), volumes },
  };
}

/** With the node's process IDs, a process can outlive the pod, and the mover finds the files that a watcher has open. */
function buildWatcher(node: string): Template {
  const { container, spec } = buildMover(node);
  return {
    prefix: "watcher",
    container: { ...container, image: NODE_IMAGE },
    spec: { ...spec, hostPID: true },
  };
}

async function runPod(
  { api, signal }: TemporaryPods,
  object: KubernetesObject & { readonly metadata: Claim },
  wait: PodWait,
): Promise<Pod> {
  const key = object.metadata;
  let reason = "it is pending";
  const onTimeout = () =>
    new CastleError("volume/not-mounted", {
      message: `The pod ${formatClaim(key)} did not start: ${reason}`,
      details: { reason },
    });
  const check = async () => {
    const pod = await find(api, Pods, { ...key, signal });
    if (pod?.status.phase === "Running") return pod;
    if (pod === undefined) await createObject(api, Pods, object, signal);
    else await wait.onPending?.();
    const events = await list(api, Events, { ...selectEvents("Pod", key), signal });
    reason = quoteMessage(events.findLast(({ type }) => type === "Warning")?.message ?? reason);
    if (wait.isHopeless?.(reason) === true || (pod !== undefined && hasFinished(pod))) throw onTimeout();
    return undefined;
  };
  const noteFailure = (error: unknown) => {
    // A new namespace gets its service account a moment later.
    if (
      !isFailure(error) ||
      (error.code !== "kubernetes/unreachable" && !/service ?account/.test(error.message))
    )
      throw error;
    reason = error.message;
    return undefined;
  };
  return poll(() => check().catch(noteFailure), {
    ...wait,
    interval: 250,
    maxInterval: 2_000,
    signal,
    onTimeout,
  });
}
