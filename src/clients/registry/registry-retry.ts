import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";

export interface RetryOptions {
  /** Attempts in all; 5 by default. */
  readonly attempts?: number;
  readonly signal?: AbortSignal | undefined;
}

const MAX_ATTEMPTS = 5;
/** Milliseconds: the first pause, which doubles, and the longest, which a registry may ask for too. */
const FIRST_DELAY_MS = 200;
const MAX_DELAY_MS = 30_000;

/** Errors that a retry may fix: no response, a busy registry, or corrupted data. */
const TRANSIENT_ERRORS: ReadonlySet<string> = new Set([
  "image/registry-unreachable",
  "image/registry-busy",
  "image/digest-mismatch",
]);

/**
 * Retries a piece of work if its fault may pass, after the time that the registry asks for or a growing one with
 * jitter, so that clients that were refused together do not come back together.
 */
export async function withRetries<T>(
  work: () => Promise<T>,
  { attempts = MAX_ATTEMPTS, signal }: RetryOptions = {},
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof CastleError && TRANSIENT_ERRORS.has(error.code)) || attempt >= attempts)
        throw error;
      if (error.details["isLasting"] === true) throw error;
      const backoffMs = FIRST_DELAY_MS * 2 ** (attempt - 1) * (0.5 + Math.random());
      const retryAfterMs = error.details["retryAfter"];
      const pause = Math.min(MAX_DELAY_MS, typeof retryAfterMs === "number" ? retryAfterMs : backoffMs);
      await delay(pause, undefined, signal === undefined ? {} : { signal }).catch(() => {
        throw new CastleError("command/interrupted", { message: "the registry request was interrupted" });
      });
    }
  }
}

/** Milliseconds that a Retry-After header asks for: seconds, or a date. */
export function retryAfter(header: string, now: number): number | undefined {
  if (/^\d+$/.test(header.trim())) return Number(header) * 1_000;
  const date = Date.parse(header);
  return Number.isNaN(date) ? undefined : Math.max(0, date - now);
}
