import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { poll } from "../../support/poll.ts";
import type { KubernetesApi } from "./api.ts";
import { type Condition, conditionShape } from "./model/meta.ts";
import { type KubernetesObject, objectName } from "./object.ts";
import { Resources } from "./resources.ts";

const observedShape = z.object({
  metadata: z.object({ generation: z.number().optional() }),
  status: z
    .looseObject({
      conditions: z.array(conditionShape).optional(),
      observedGeneration: z.number().optional(),
    })
    .optional(),
});
type Observed = z.infer<typeof observedShape>;

export interface ConditionWait {
  /** Such as Ready. */
  readonly condition: string;
  /** Milliseconds. */
  readonly timeout: number;
  readonly signal?: AbortSignal | undefined;
  /**
   * Milliseconds that the object may report a failure before it counts; 3 000 by default. An object that says that it
   * waits for something else is polled until the timeout.
   */
  readonly gracePeriod?: number;
}

/** Milliseconds. */
const POLL_INTERVAL_MS = 250;
const FAILURE_GRACE_MS = 3_000;

/** Reasons for a temporarily false condition: the object is waiting for others or still reconciling. */
const IN_PROGRESS_REASONS = new Set([
  "Progressing",
  "ProgressingWithRetry",
  "DependencyNotReady",
  "ArtifactNotFound",
  // Flux starts again immediately, for a newer revision or request.
  "HealthCheckCanceled",
  "NewReplicaSetAvailable",
  "MinimumReplicasUnavailable",
  // Reported by a CRD until it is served.
  "Installing",
]);

/**
 * Waits until an object of the cluster reports the condition as true for its newest spec.
 * @throws CastleError kubernetes/not-ready with the object's own message as soon as it fails for good,
 *   kubernetes/timed-out with its last message, kubernetes/unreachable if the API stays away, command/interrupted
 */
export async function waitForCondition(
  api: KubernetesApi,
  object: KubernetesObject,
  wait: ConditionWait,
  resources = new Resources(api),
): Promise<void> {
  const { condition: type, timeout, signal, gracePeriod = FAILURE_GRACE_MS } = wait;
  const name = objectName(object);
  let last = "it does not exist";
  let unreachable: CastleError | undefined;
  let failingSince: number | undefined;
  await poll(
    async () => {
      const observed = await readObserved(api, resources, object, signal).catch((error: unknown) => {
        // Keep waiting if the connection is lost because a node went down.
        if (!(error instanceof CastleError) || !TRANSIENT_ERRORS.has(error.code)) throw error;
        unreachable = error;
        last = error.message;
        return undefined;
      });
      if (observed === undefined) return undefined;
      unreachable = undefined;
      const verdict = assessCondition(observed, type);
      last = verdict.words;
      if (verdict.kind === "true") return true;
      if (verdict.kind !== "false") {
        failingSince = undefined;
        return undefined;
      }
      failingSince ??= performance.now();
      if (!verdict.final && performance.now() - failingSince < gracePeriod) return undefined;
      const { lastTransitionTime: _changed, lastUpdateTime: _updated, ...condition } = verdict.condition;
      throw new CastleError("kubernetes/not-ready", {
        message: `${name} is not ${type}: ${verdict.words}`,
        hint: describeCommand(object),
        details: { object: name, condition },
      });
    },
    {
      interval: POLL_INTERVAL_MS,
      timeout,
      signal,
      onTimeout: () =>
        unreachable ??
        new CastleError("kubernetes/timed-out", {
          message: `${name} is not ${type} after ${Math.round(timeout / 1_000)} s: ${last}`,
          hint: describeCommand(object),
          details: { object: name },
        }),
    },
  );
}

/** Errors that a retry or another API server may resolve. */
export const TRANSIENT_ERRORS: ReadonlySet<string> = new Set([
  "kubernetes/unreachable",
  "kubernetes/unknown-kind",
]);

async function readObserved(
  api: KubernetesApi,
  resources: Resources,
  object: KubernetesObject,
  signal: AbortSignal | undefined,
): Promise<Observed | undefined> {
  const { status, body } = await api.call({ path: await resources.path(object, signal), signal });
  return status === 200 ? observedShape.safeParse(body).data : undefined;
}

export type Verdict =
  | { readonly kind: "true" | "waiting"; readonly words: string }
  | {
      readonly kind: "false";
      readonly words: string;
      readonly final: boolean;
      readonly condition: Condition;
    };

/** Evaluates the condition for the current generation. Status from an earlier generation is ignored. */
export function assessCondition({ metadata, status }: Observed, type: string): Verdict {
  const conditions = status?.conditions ?? [];
  const current = ({ observedGeneration = status?.observedGeneration }: Condition) =>
    observedGeneration === undefined || observedGeneration >= (metadata.generation ?? 0);
  const stalled = conditions.find((one) => one.type === "Stalled" && one.status === "True" && current(one));
  const found = conditions.find((one) => one.type === type);
  const words = describeCondition(stalled ?? found);
  if (stalled !== undefined) return { kind: "false", words, final: true, condition: stalled };
  if (found === undefined || found.status === "Unknown" || !current(found)) return { kind: "waiting", words };
  if (found.status === "True") return { kind: "true", words };
  if (IN_PROGRESS_REASONS.has(found.reason ?? "")) return { kind: "waiting", words };
  return { kind: "false", words, final: false, condition: found };
}

function describeCondition(condition: Condition | undefined): string {
  if (condition === undefined) return "it has not reported a status yet";
  const { reason, message = "" } = condition;
  return [reason, message].filter((part) => part !== undefined && part !== "").join(": ");
}

function describeCommand({ kind, metadata }: KubernetesObject): string {
  const namespace = metadata.namespace === undefined ? "" : ` -n ${metadata.namespace}`;
  return `kubectl describe ${kind.toLowerCase()}${namespace} ${metadata.name}`;
}
