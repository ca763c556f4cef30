import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { abortAfter } from "../../support/abort-after.ts";

/** Milliseconds for all queries of one scan together, so that the result is available within five seconds. */
const SCAN_TIMEOUT_MS = 3_700;
/** Milliseconds that every call gets at least, however late it starts. */
const MIN_CALL_TIMEOUT_MS = 300;

/** The time budget of one scan. A source that does not respond within it is reported as unresponsive. */
export class TimeBudget {
  readonly signal: AbortSignal;
  readonly #end = performance.now() + SCAN_TIMEOUT_MS;

  constructor(signal: AbortSignal) {
    this.signal = signal;
  }

  /** Settings for one call. @param limit milliseconds of the remaining time that it may use */
  settings(limit = SCAN_TIMEOUT_MS): { readonly deadline: number; readonly signal: AbortSignal } {
    const left = Math.round(this.#end - performance.now());
    return { deadline: Math.max(MIN_CALL_TIMEOUT_MS, Math.min(limit, left)), signal: this.signal };
  }

  /** A signal for functions that take no deadline. @param limit as above */
  signalFor(limit = SCAN_TIMEOUT_MS): AbortSignal {
    return abortAfter(this.signal, this.settings(limit).deadline);
  }

  /**
   * Undefined: there was no response in time, however long the work itself would wait.
   * @throws CastleError command/interrupted if the whole scan is interrupted
   */
  async waitFor<T>(work: Promise<T>): Promise<T | undefined> {
    const over = new AbortController();
    const late = delay(Math.max(MIN_CALL_TIMEOUT_MS, this.#end - performance.now()), undefined, {
      signal: over.signal,
    });
    try {
      return await Promise.race([work, late.catch(() => undefined)]);
    } catch (error) {
      if (this.signal.aborted || !isNoResponse(error)) throw error;
      return undefined;
    } finally {
      over.abort();
      // A late failure is ignored.
      work.catch(() => undefined);
    }
  }
}

function isNoResponse(error: unknown): boolean {
  if (error instanceof CastleError) return true;
  return error instanceof Error && (error.name === "TimeoutError" || error.name === "AbortError");
}
