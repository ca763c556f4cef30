import { CastleError } from "../../../support/errors/castle-error.ts";
import { type Observation, waitForFlux, type WaitOptions } from "../../../clients/flux/wait.ts";

/** Milliseconds without an answer that a restarting node or a moving address may cause. */
const API_UNREACHABLE_TIMEOUT_MS = 30_000;
/** Milliseconds. */
const POLL_INTERVAL_MS = 500;

/**
 * Waits for a committed release. A cluster that cannot be read says nothing about the release, which depends on its
 * commit and not on this connection.
 * @throws CastleError publish/unverified if the cluster stays unreachable or denies access
 */
export function pollCluster<T>(
  observe: () => Promise<Observation<T>>,
  {
    unreachableTimeout = API_UNREACHABLE_TIMEOUT_MS,
    ...options
  }: WaitOptions & { readonly unreachableTimeout?: number },
): Promise<T> {
  return waitForFlux(observe, {
    ...options,
    onUnreachable: (error, duration) => {
      if (duration >= unreachableTimeout) throw unverified(error);
      return undefined;
    },
    onTimeout: (last, unreachable) =>
      unreachable === undefined ? options.onTimeout(last, unreachable) : unverified(unreachable),
  }).catch((error: unknown) => {
    throw error instanceof CastleError && error.code === "kubernetes/refused" ? unverified(error) : error;
  });
}

/** The same for a single query. */
export function queryCluster<T>(query: () => Promise<T>, signal: AbortSignal): Promise<T> {
  return pollCluster(async () => ({ result: await query() }), {
    interval: POLL_INTERVAL_MS,
    timeout: API_UNREACHABLE_TIMEOUT_MS,
    signal,
    onTimeout: () => new Error("the cluster query timed out without an error"),
  });
}

function unverified(cause: CastleError): CastleError {
  return new CastleError("publish/unverified", {
    message: `The release is committed, but its rollout could not be checked: ${cause.message}`,
    hint: "when the cluster is reachable, run: castle publish --resume",
    cause,
  });
}
