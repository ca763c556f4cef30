import { CastleError } from "../../../support/errors/castle-error.ts";
import { listWaiting } from "../../../clients/kubernetes/container-state.ts";
import { hasStartedPull } from "../../../clients/kubernetes/image-pulls.ts";
import { Events, selectEvents } from "../../../clients/kubernetes/model/core.ts";
import { formatId, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { type Service, Services } from "../../../clients/kubernetes/model/network.ts";
import { type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { type Api, tryList } from "../../../clients/kubernetes/model/read.ts";
import type { KubernetesObject } from "../../../clients/kubernetes/object.ts";
import { listUnreadyPods, retryFailedPulls } from "../../../clients/kubernetes/unready-pods.ts";
import { findFinalRefusals, SCHEDULER_RETRY_MS } from "../../../clients/kubernetes/unschedulable.ts";
import { COMPONENT_LABEL, OPTIONAL_WORKLOAD } from "../../../manifests/platform/labels.ts";
import { PROVIDER_LABEL } from "../../../formats/kubernetes-keys.ts";

/** Milliseconds for which a problem must last, and between checks. */
const STALL_TIMEOUT_MS = 8_000;
const CHECK_INTERVAL_MS = 1_500;
/** Milliseconds for a pod to become ready after its image has arrived. */
const START_TIMEOUT_MS = 90_000;

const SELECTOR = `app.kubernetes.io/part-of=castle,app.kubernetes.io/name!=${OPTIONAL_WORKLOAD}`;

const FAILED_PULL = /^Failed to pull image/;

interface StalledWorkload {
  /** Identifies the workload, whatever its message. */
  readonly key: string;
  readonly message: string;
  readonly hint: string;
  /** False: the problem may still be temporary. */
  readonly isSure: boolean;
  /** Milliseconds for which it must last; some seconds by default. */
  readonly timeout?: number;
}

export interface StallOptions {
  readonly nodes?: Promise<unknown> | undefined;
  readonly isIgnored?: (component: string) => boolean;
  readonly now?: number;
}

/** Finds workloads that are stuck, long before Flux's own timeout. */
export class StalledWorkloads {
  readonly #api: Api;
  readonly #signal: AbortSignal;
  readonly #isIgnored: (component: string) => boolean;
  #since = new Map<string, number>();
  /** Pods with the last check at which one of their containers was being created. */
  readonly #creating = new Map<string, { readonly pod: Pod; readonly seenAt: number }>();
  /** When the failed pulls of a component were retried. */
  readonly #retriedAt = new Map<string | undefined, number>();
  /** The time of the last check. */
  #checkedAt: number;
  /** Until then a pod may wait for a node. */
  #areNodesReady = false;

  /**
   * @param nodes resolves once every node is Ready
   * @param isIgnored whether a component's pods do not count at the moment
   * @param now milliseconds, as in `assertProgress`
   */
  constructor(
    api: Api,
    signal: AbortSignal,
    { nodes = Promise.resolve(), isIgnored = () => false, now = performance.now() }: StallOptions = {},
  ) {
    this.#api = api;
    this.#signal = signal;
    this.#isIgnored = isIgnored;
    this.#checkedAt = now;
    // The wait for the nodes reports why they are not ready.
    nodes.then(
      () => (this.#areNodesReady = true),
      () => undefined,
    );
  }

  /** @throws CastleError platform/stalled if a workload has been stuck for some seconds */
  async assertProgress(now = performance.now()): Promise<void> {
    if (now - this.#checkedAt < CHECK_INTERVAL_MS) return;
    this.#checkedAt = now;
    const found = (await Promise.all([this.#pods(), this.#services()])).flat();
    this.#since = new Map(found.map(({ key }) => [key, this.#since.get(key) ?? now]));
    const lasting = found.filter(
      ({ key, isSure, timeout = STALL_TIMEOUT_MS }) =>
        isSure && now - (this.#since.get(key) ?? now) >= timeout,
    );
    const [first] = lasting;
    if (first === undefined) return;
    throw new CastleError("platform/stalled", {
      message: lasting.map(({ message }) => message).join("\n"),
      hint: first.hint,
      details: { stalled: lasting.map(({ key }) => key) },
    });
  }

  /** Retries the failed pulls of the platform and of kube-system, whose cause may be fixed by now. */
  async retryPulls(): Promise<void> {
    const own = (await listUnreadyPods(this.#api, this.#signal)).filter(
      ({ namespace, labels }) =>
        namespace === "kube-system" ||
        (labels["app.kubernetes.io/part-of"] === "castle" &&
          labels["app.kubernetes.io/name"] !== OPTIONAL_WORKLOAD),
    );
    for (const { labels } of await retryFailedPulls(this.#api, own, this.#signal)) {
      this.#retriedAt.set(labels[COMPONENT_LABEL], performance.now());
    }
  }

  /**
   * Whether a pod waits for its image, or has only just received it.
   * @param component undefined: any
   */
  async isPulling(component: string | undefined): Promise<boolean> {
    // A Deployment reports its missed deadline until the new pods are ready.
    const isRetrying = [...this.#retriedAt].some(
      ([name, at]) => name === (component ?? name) && this.#checkedAt - at < START_TIMEOUT_MS,
    );
    if (isRetrying) return true;
    for (const { pod, seenAt } of this.#creating.values()) {
      if (component !== undefined && pod.metadata.labels[COMPONENT_LABEL] !== component) continue;
      if (this.#checkedAt - seenAt >= START_TIMEOUT_MS) continue;
      if (await hasStartedPull(this.#api, pod.metadata, this.#signal)) return true;
    }
    return false;
  }

  async #pods(): Promise<readonly StalledWorkload[]> {
    const all = await tryList(this.#api, Pods, { labelSelector: SELECTOR, signal: this.#signal });
    const pods = (all ?? []).filter(
      (pod) => !isTerminating(pod) && !this.#isIgnored(pod.metadata.labels[COMPONENT_LABEL] ?? ""),
    );
    const stalls = await Promise.all(pods.map((pod) => this.#containers(pod)));
    const refusals = this.#areNodesReady ? await findFinalRefusals(this.#api, pods, this.#signal) : [];
    const refused = refusals.map(({ pod, message, fix }) => ({
      key: `Pod ${formatId(pod)}`,
      message: `Pod ${formatId(pod)} cannot be scheduled: ${message}`,
      hint: fix ?? describeCommand(pod),
      isSure: true,
      timeout: SCHEDULER_RETRY_MS,
    }));
    return [...stalls.flat(), ...refused];
  }

  async #containers(pod: Pod): Promise<readonly StalledWorkload[]> {
    const stalls: StalledWorkload[] = [];
    for (const { name, image, cause, reason, message } of listWaiting(pod)) {
      if (cause === "creating") this.#creating.set(formatId(pod), { pod, seenAt: this.#checkedAt });
      // A crash does not count: a controller may exit until another component is ready.
      if (cause !== "pull" && cause !== "config") continue;
      stalls.push({
        key: `Pod ${formatId(pod)} ${name}`,
        message: `Pod ${formatId(pod)} cannot start ${image}: ${reason}${message === "" ? "" : `: ${message}`}`,
        hint: describeCommand(pod),
        isSure: cause === "config" || (await this.#failsAgain(pod)),
      });
    }
    return stalls;
  }

  async #failsAgain(pod: Pod): Promise<boolean> {
    const failures = (await this.#events(pod)).filter(({ message }) => FAILED_PULL.test(message));
    return failures.reduce((sum, { count }) => sum + count, 0) > 1;
  }

  async #services(): Promise<readonly StalledWorkload[]> {
    const services = await tryList(this.#api, Services, { labelSelector: SELECTOR, signal: this.#signal });
    const stalls: StalledWorkload[] = [];
    for (const service of services ?? []) {
      const { metadata, spec, status } = service;
      if (spec.type !== "LoadBalancer" || status.loadBalancer.ingress.length > 0) continue;
      // The user's own load balancer may get its pool later.
      if (PROVIDER_LABEL in metadata.labels) continue;
      const refusal = (await this.#events(service)).findLast(({ reason }) => reason === "AllocationFailed");
      if (refusal === undefined) continue;
      stalls.push({
        key: `Service ${formatId(service)}`,
        message: `Service ${formatId(service)} was not assigned an address: ${refusal.reason}: ${refusal.message}`,
        hint: "castle kubectl -- get services -A shows what uses the pool's addresses; to add more, extend loadBalancer.pool in castle.yaml",
        isSure: true,
      });
    }
    return stalls;
  }

  async #events({ kind, metadata }: Pod | Service) {
    return (
      (await tryList(this.#api, Events, { ...selectEvents(kind, metadata), signal: this.#signal })) ?? []
    );
  }
}

/** The command that shows an object with its events. */
export function describeCommand({ kind, metadata }: Pick<KubernetesObject, "kind" | "metadata">): string {
  return `castle kubectl -- -n ${metadata.namespace} describe ${kind.toLowerCase()} ${metadata.name}`;
}
