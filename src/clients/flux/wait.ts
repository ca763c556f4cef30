import { CastleError } from "../../support/errors/castle-error.ts";
import { memoize } from "../../support/memoize.ts";
import { poll, type PollOptions } from "../../support/poll.ts";
import { objectName } from "../kubernetes/object.ts";
import type { FluxKind, FluxObject } from "./model.ts";
import { assessAttempt, isInvalidManifest, isUnknownKind } from "./readiness.ts";

/** A failure that may be temporary: Flux retries every few seconds, and shows the earlier failure until it has. */
export interface Failure {
  readonly error: CastleError;
  /** Milliseconds from the first sight of the failure until it ends the wait. */
  readonly gracePeriod: number;
  /** If a wait follows several objects, each has its own grace period. */
  readonly object?: string;
  /** Called after the grace period. True starts another one, because the failure will end by itself. */
  readonly isExcused?: () => Promise<boolean>;
}

export const GRACE_PERIOD_MS = {
  /** A retry is unlikely to help, but the failure may be from before the request. */
  refused: 8_000,
  /** Longer than the `retryInterval` of castle's Kustomizations, which is at most 15 s. */
  retried: 20_000,
} as const;

/** Error messages of Go's network packages, which Flux passes on. */
const NETWORK_ERROR = /\blookup\b|dial tcp|timeout|deadline exceeded|connection reset/i;

/**
 * Milliseconds for which a failure may be temporary. For example, a retry may reach a Git server that did not respond,
 * but does not correct a password.
 */
export function findGracePeriod(kind: FluxKind, message: string): number {
  const mayRecover =
    kind === "GitRepository"
      ? NETWORK_ERROR.test(message)
      : !isInvalidManifest(message) && !isUnknownKind(message);
  return mayRecover ? GRACE_PERIOD_MS.retried : GRACE_PERIOD_MS.refused;
}

/** The failure that an object reports. It ends the wait with this error if it lasts. */
export function toFailure(object: FluxObject, error: CastleError): Failure {
  const gracePeriod = findGracePeriod(object.kind, assessAttempt(object).words);
  return { error, gracePeriod, object: objectName(object) };
}

/** The state of work that is not finished. */
export interface Pending {
  /** Undefined keeps the previous message. */
  readonly message?: string | undefined;
  readonly failure?: Failure | undefined;
  /** Ends the grace periods. The absence of a failure does not, because Flux reports each retry as progress. */
  readonly hasRecovered?: boolean;
}

export type Observation<T> = { readonly result: T; readonly message?: string } | Pending;

export interface WaitOptions extends Omit<PollOptions, "onTimeout"> {
  /** Called when the message changes. */
  readonly onProgress?: (message: string) => void;
  /**
   * Called when the Kubernetes API does not respond. It may throw to end the wait.
   * @param duration milliseconds since the last response
   * @returns the message of the wait; by default that of the error
   */
  readonly onUnreachable?: (error: CastleError, duration: number) => string | undefined;
  /** @param unreachable the error of the last observation, if the API did not respond */
  readonly onTimeout: (message: string | undefined, unreachable: CastleError | undefined) => Error;
}

/**
 * Waits for Flux, or for something that it deploys, until an observation has a result or a failure outlasts its grace
 * period. A node that goes down interrupts the connection, not the wait.
 * @param observe throws if a failure is final
 */
export async function waitForFlux<T>(
  observe: () => Promise<Observation<T>>,
  { onProgress, onUnreachable = (error) => error.message, onTimeout, ...options }: WaitOptions,
): Promise<T> {
  const failingSince = new Map<string | undefined, number>();
  let message: string | undefined;
  let unreachable: CastleError | undefined;
  let answeredAt = performance.now();

  const tolerateUnreachable = async (): Promise<Observation<T>> => {
    try {
      const observation = await observe();
      answeredAt = performance.now();
      unreachable = undefined;
      return observation;
    } catch (error) {
      if (!(error instanceof CastleError) || error.code !== "kubernetes/unreachable") throw error;
      unreachable = error;
      return { message: onUnreachable(error, performance.now() - answeredAt) };
    }
  };
  const assertTemporary = async ({ error, gracePeriod, object, isExcused }: Failure) => {
    const since = memoize(failingSince, object, () => performance.now());
    if (performance.now() - since < gracePeriod) return;
    if ((await isExcused?.()) !== true) throw error;
    failingSince.delete(object);
  };
  const check = async () => {
    const observation = await tolerateUnreachable();
    const { message: next = message, failure, hasRecovered = false }: Pending = observation;
    if (hasRecovered) failingSince.clear();
    if (failure !== undefined) await assertTemporary(failure);
    if (next !== undefined && next !== message) onProgress?.(next);
    message = next;
    return "result" in observation ? observation : undefined;
  };
  return (await poll(check, { ...options, onTimeout: () => onTimeout(message, unreachable) })).result;
}
