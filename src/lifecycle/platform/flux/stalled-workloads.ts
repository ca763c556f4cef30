import { z } from "zod";
import { CastleError } from "../../../errors/castle-error.ts";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { conditionShape } from "../../../kubernetes/conditions.ts";
import { CONTAINER_CREATING, hasStartedPull, PULL_ERRORS } from "../../../kubernetes/image-pulls.ts";
import { listUnreadyPods, retryFailedPulls } from "../../../kubernetes/unready-pods.ts";
import { findFinalRefusals, SCHEDULER_RETRY_MS } from "../../../kubernetes/unschedulable.ts";
import { COMPONENT_LABEL, OPTIONAL_WORKLOAD } from "../../../platform/labels.ts";
import { PROVIDER_LABEL } from "../../../platform/traefik-service.ts";

/** Milliseconds for which a problem must last, and between checks. */
const STALL_TIMEOUT_MS = 8_000;
const CHECK_INTERVAL_MS = 1_500;
/** Milliseconds for a pod to become ready after its image has arrived. */
const START_TIMEOUT_MS = 90_000;

const SELECTOR = `labelSelector=${encodeURIComponent(`app.kubernetes.io/part-of=castle,app.kubernetes.io/name!=${OPTIONAL_WORKLOAD}`)}`;

/** Reasons for which a container waits forever. */
const PERMANENT_ERRORS = new Set([
  "CreateContainerConfigError",
  "CreateContainerError",
  "ErrImageNeverPull",
  "InvalidImageName",
]);
/** A kubelet that has not caught up with the API gives one of those reasons, too, as after a restore or a power cut. */
const LATE_KUBELET = /services have not yet been read|failed to sync \w+ cache/;
const FAILED_PULL = /^Failed to pull image/;

const metadata = z.object({ name: z.string(), namespace: z.string() });
const containers = z
  .array(
    z.object({
      name: z.string(),
      image: z.string(),
      state: z
        .object({
          waiting: z.object({ reason: z.string().optional(), message: z.string().optional() }).optional(),
        })
        .optional(),
    }),
  )
  .optional();
const podsShape = z.object({
  items: z.array(
    z.object({
      metadata: metadata.extend({
        labels: z.record(z.string(), z.string()).default({}),
        deletionTimestamp: z.string().optional(),
      }),
      status: z
        .object({ containerStatuses: containers, conditions: z.array(conditionShape).default([]) })
        .optional(),
    }),
  ),
});
const servicesShape = z.object({
  items: z.array(
    z.object({
      metadata: metadata.extend({ labels: z.record(z.string(), z.string()).optional() }),
      spec: z.object({ type: z.string().optional() }),
      status: z
        .object({ loadBalancer: z.object({ ingress: z.array(z.unknown()).optional() }).optional() })
        .optional(),
    }),
  ),
});
const eventsShape = z.object({
  items: z.array(
    z.object({
      reason: z.string(),
      message: z.string(),
      /** The number of occurrences. */
      count: z.number().nullish(),
    }),
  ),
});
type Events = z.infer<typeof eventsShape>["items"];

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

interface CreatedPod {
  readonly namespace: string;
  readonly name: string;
  readonly component: string | undefined;
  /** The last check at which one of its containers was being created. */
  readonly seenAt: number;
}

export interface StallOptions {
  readonly nodes?: Promise<unknown> | undefined;
  readonly isIgnored?: (component: string) => boolean;
  readonly now?: number;
}

/** Finds workloads that are stuck, long before Flux's own timeout. */
export class StalledWorkloads {
  readonly #api: Pick<KubernetesApi, "call">;
  readonly #signal: AbortSignal;
  readonly #isIgnored: (component: string) => boolean;
  readonly #since = new Map<string, number>();
  readonly #creating = new Map<string, CreatedPod>();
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
    api: Pick<KubernetesApi, "call">,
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
    const keys = new Set(found.map(({ key }) => key));
    for (const key of this.#since.keys()) if (!keys.has(key)) this.#since.delete(key);
    for (const { key } of found) if (!this.#since.has(key)) this.#since.set(key, now);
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
    for (const pod of this.#creating.values()) {
      if (component !== undefined && pod.component !== component) continue;
      if (this.#checkedAt - pod.seenAt >= START_TIMEOUT_MS) continue;
      if (await hasStartedPull(this.#api, pod, this.#signal)) return true;
    }
    return false;
  }

  async #pods(): Promise<readonly StalledWorkload[]> {
    const pods = podsShape.parse((await this.#get(`/api/v1/pods?${SELECTOR}`)) ?? { items: [] });
    const items = pods.items.filter(
      ({ metadata }) =>
        metadata.deletionTimestamp === undefined && !this.#isIgnored(metadata.labels[COMPONENT_LABEL] ?? ""),
    );
    const waiting = items.flatMap(({ metadata, status }) =>
      (status?.containerStatuses ?? []).map(({ state, ...container }) => {
        const { reason = "", message = "" } = state?.waiting ?? {};
        return { ...metadata, container, reason, message };
      }),
    );
    for (const { namespace, name, labels, reason } of waiting) {
      if (reason !== CONTAINER_CREATING) continue;
      const component = labels[COMPONENT_LABEL];
      this.#creating.set(`${namespace}/${name}`, { namespace, name, component, seenAt: this.#checkedAt });
    }
    const stalls = await Promise.all(
      waiting.map(
        async ({ name, namespace, container, reason, message }): Promise<readonly StalledWorkload[]> => {
          const isPulling = PULL_ERRORS.has(reason);
          if (!isPulling && !PERMANENT_ERRORS.has(reason)) return [];
          if (LATE_KUBELET.test(message)) return [];
          return [
            {
              key: `Pod ${namespace}/${name} ${container.name}`,
              message: `Pod ${namespace}/${name} cannot start ${container.image}: ${reason}${message === "" ? "" : `: ${message}`}`,
              hint: `castle kubectl -- -n ${namespace} describe pod ${name}`,
              isSure: !isPulling || (await this.#failsAgain(namespace, name)),
            },
          ];
        },
      ),
    );
    const refused = this.#areNodesReady ? await this.#findUnschedulable(items) : [];
    return [...stalls.flat(), ...refused];
  }

  async #findUnschedulable(pods: z.infer<typeof podsShape>["items"]): Promise<readonly StalledWorkload[]> {
    return (await findFinalRefusals(this.#api, pods, this.#signal)).map(({ pod, message, fix }) => {
      const { namespace, name } = pod.metadata;
      return {
        key: `Pod ${namespace}/${name}`,
        message: `Pod ${namespace}/${name} cannot be scheduled: ${message}`,
        hint: fix ?? `castle kubectl -- -n ${namespace} describe pod ${name}`,
        isSure: true,
        timeout: SCHEDULER_RETRY_MS,
      };
    });
  }

  async #failsAgain(namespace: string, pod: string): Promise<boolean> {
    const failures = (await this.#events(namespace, "Pod", pod)).filter(({ message }) =>
      FAILED_PULL.test(message),
    );
    return failures.reduce((sum, { count }) => sum + (count ?? 1), 0) > 1;
  }

  async #services(): Promise<readonly StalledWorkload[]> {
    const { items } = servicesShape.parse((await this.#get(`/api/v1/services?${SELECTOR}`)) ?? { items: [] });
    const pending = items.filter(
      ({ metadata: { labels }, spec, status }) =>
        // The user's own load balancer may get its pool later.
        labels?.[PROVIDER_LABEL] === undefined &&
        spec.type === "LoadBalancer" &&
        (status?.loadBalancer?.ingress ?? []).length === 0,
    );
    const stalls = await Promise.all(
      pending.map(async ({ metadata: { name, namespace } }): Promise<readonly StalledWorkload[]> => {
        const events = await this.#events(namespace, "Service", name);
        const refusal = events.findLast(({ reason }) => reason === "AllocationFailed");
        if (refusal === undefined) return [];
        return [
          {
            key: `Service ${namespace}/${name}`,
            message: `Service ${namespace}/${name} was not assigned an address: ${refusal.reason}: ${refusal.message}`,
            hint: "castle kubectl -- get services -A shows what uses the pool's addresses; to add more, extend loadBalancer.pool in castle.yaml",
            isSure: true,
          },
        ];
      }),
    );
    return stalls.flat();
  }

  async #events(namespace: string, kind: string, name: string): Promise<Events> {
    const selector = encodeURIComponent(`involvedObject.kind=${kind},involvedObject.name=${name}`);
    const found = await this.#get(`/api/v1/namespaces/${namespace}/events?fieldSelector=${selector}`);
    return eventsShape.safeParse(found).data?.items ?? [];
  }

  async #get(path: string): Promise<unknown> {
    const { status, body } = await this.#api.call({ path, signal: this.#signal });
    return status === 200 ? body : undefined;
  }
}
