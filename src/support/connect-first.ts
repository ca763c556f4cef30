import type { Socket } from "node:net";

export interface ConnectOptions {
  /** Milliseconds without a response after which the next target is tried in parallel. */
  readonly attemptDelay: number;
  readonly signal: AbortSignal;
}

/**
 * Tries the targets in order and returns the first connection. Moves on immediately after a refusal, or after
 * `attemptDelay` without a response. Extra connections are closed.
 * @throws the last target's error if no target accepts
 */
export function connectFirst<T>(
  targets: readonly T[],
  connect: (target: T, signal: AbortSignal) => Promise<Socket>,
  { attemptDelay, signal }: ConnectOptions,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const losers = new AbortController();
    let next = 0;
    let pending = 0;
    let settled = false;
    let timer: NodeJS.Timeout | undefined;
    const settle = () => {
      settled = true;
      clearTimeout(timer);
      signal.removeEventListener("abort", onAbort);
    };
    const fail = (error: unknown) => {
      settle();
      losers.abort();
      reject(error instanceof Error ? error : new Error(String(error)));
    };
    const onAbort = () => fail(signal.reason);
    const tryNext = () => {
      clearTimeout(timer);
      const target = targets[next];
      if (settled || target === undefined) return;
      next += 1;
      pending += 1;
      if (next < targets.length) timer = setTimeout(tryNext, attemptDelay);
      void attempt(target);
    };
    const attempt = async (target: T) => {
      try {
        const socket = await connect(target, losers.signal);
        if (settled) {
          socket.destroy();
          return;
        }
        settle();
        losers.abort();
        resolve(socket);
      } catch (error) {
        pending -= 1;
        if (settled) return;
        if (next < targets.length) tryNext();
        else if (pending === 0) fail(error);
      }
    };
    if (signal.aborted) onAbort();
    else if (targets.length === 0) fail(new Error("the forward has no target"));
    else {
      signal.addEventListener("abort", onAbort, { once: true });
      tryNext();
    }
  });
}
