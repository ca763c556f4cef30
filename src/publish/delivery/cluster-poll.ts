import { CastleError } from "../../errors/castle-error.ts";
import { poll, type PollOptions } from "../../support/poll.ts";

/** Milliseconds without an answer that a restarting node or a moving address may cause. */
const API_SILENCE_TIMEOUT_MS = 30_000;
/** Milliseconds. */
const POLL_INTERVAL_MS = 500;

/**
 * Like `poll`, but tolerates a cluster that is unreachable for a while: the release depends on its commit, and not on
 * this connection.
 * @throws CastleError publish/unverified where it stays away or does not let us look
 */
export async function pollCluster<T>(
  query: () => Promise<T | undefined>,
  { silenceTimeout = API_SILENCE_TIMEOUT_MS, ...options }: PollOptions & { readonly silenceTimeout?: number },
): Promise<T> {
  let lastAnswer = performance.now();
  let lastError: CastleError | undefined;
  return poll(
    async () => {
      try {
        const answer = await query();
        lastAnswer = performance.now();
        lastError = undefined;
        return answer;
      } catch (error) {
        if (!(error instanceof CastleError)) throw error;
        if (error.code === "kubernetes/refused") throw unverified(error);
        if (error.code !== "kubernetes/unreachable") throw error;
        if (performance.now() - lastAnswer >= silenceTimeout) throw unverified(error);
        lastError = error;
        return undefined;
      }
    },
    { ...options, onTimeout: () => (lastError === undefined ? options.onTimeout() : unverified(lastError)) },
  );
}

/** The same for a single query. */
export async function queryCluster<T>(query: () => Promise<T>, signal: AbortSignal): Promise<T> {
  const look = async () => ({ found: await query() });
  const { found } = await pollCluster(look, {
    interval: POLL_INTERVAL_MS,
    timeout: API_SILENCE_TIMEOUT_MS,
    signal,
    onTimeout: unanswered,
  });
  return found;
}

function unanswered(): Error {
  return new Error("the cluster query timed out without an error");
}

function unverified(cause: CastleError): CastleError {
  return new CastleError("publish/unverified", {
    message: `The release is committed, but its rollout could not be checked: ${cause.message}`,
    hint: "when the cluster is reachable, run: castle publish --resume",
    cause,
  });
}
