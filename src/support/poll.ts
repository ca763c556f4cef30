import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "./errors/castle-error.ts";

export interface PollOptions {
  /** Milliseconds between the end of one check and the start of the next. */
  readonly interval: number;
  /** If set, slow checks lengthen the interval up to this many milliseconds, to avoid loading a busy server. */
  readonly maxInterval?: number;
  /** Milliseconds after which the poll ends. */
  readonly timeout: number;
  /** The timeout begins when this resolves; by default immediately. */
  readonly startAfter?: Promise<unknown> | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onTimeout: () => Error;
}

/**
 * Polls until the check returns something. Errors of the check itself end the wait: catch what is expected.
 * @throws CastleError command/interrupted
 */
export async function poll<T>(check: () => Promise<T | undefined>, options: PollOptions): Promise<T> {
  const answer = await tryPoll(check, options);
  if (answer === undefined) throw options.onTimeout();
  return answer;
}

/**
 * Like `poll`, but returns undefined on timeout.
 * @throws CastleError command/interrupted
 */
export async function tryPoll<T>(
  check: () => Promise<T | undefined>,
  { interval, maxInterval = interval, timeout, startAfter, signal }: Omit<PollOptions, "onTimeout">,
): Promise<T | undefined> {
  let end = startAfter === undefined ? performance.now() + timeout : Number.POSITIVE_INFINITY;
  // If it never resolves, its other waiters report that, and end this poll by the signal.
  startAfter?.then(
    () => (end = performance.now() + timeout),
    () => undefined,
  );
  for (;;) {
    if (signal?.aborted === true) throw interruptedError();
    const begin = performance.now();
    const answer = await check();
    if (answer !== undefined || performance.now() >= end) return answer;
    const pause = stretchInterval(interval, maxInterval, performance.now() - begin);
    await delay(pause, undefined, signal === undefined ? {} : { signal }).catch(() => {
      throw interruptedError();
    });
  }
}

/** The ratio of a pause to the duration of the preceding check. */
const PAUSE_FACTOR = 10;

/** The pause after a check that took `duration`; all in milliseconds. */
export function stretchInterval(interval: number, maxInterval: number, duration: number): number {
  return Math.min(Math.max(interval, PAUSE_FACTOR * duration), maxInterval);
}

function interruptedError(): CastleError {
  return new CastleError("command/interrupted", { message: "the wait was interrupted" });
}
