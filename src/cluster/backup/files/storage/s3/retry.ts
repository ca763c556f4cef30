import type { S3Response } from "./client.ts";

/** Together one minute. */
const PAUSES_MS = [200, 1_000, 2_000, 4_000, 8_000, 15_000, 30_000] as const;
/** A server that cannot be reached usually has a wrong address, which is reported soon. */
const CONNECTION_RETRIES = 2;
/** The limit for all pauses of a request, if `Retry-After` lengthens them. */
export const MAX_WAIT_MS = 90_000;

export function isTransient(status: number): boolean {
  return status === 408 || status === 429 || status >= 500;
}

/**
 * Milliseconds until the next attempt, or undefined if there is none.
 * @param response undefined if the connection has failed
 */
export function choosePause(
  response: S3Response | undefined,
  retries: number,
  now: Date,
): number | undefined {
  const pause = PAUSES_MS[retries];
  if (response === undefined) return retries < CONNECTION_RETRIES ? pause : undefined;
  if (pause === undefined || !isTransient(response.status)) return undefined;
  return Math.max(pause, readRetryAfter(response, now));
}

/** In milliseconds; 0 without a valid header. A date is compared with the server's own clock. */
export function readRetryAfter({ headers }: S3Response, now: Date): number {
  const text = String(headers["retry-after"]).trim();
  if (/^\d+$/.test(text)) return Number(text) * 1000;
  return Math.max(0, Date.parse(text) - (Date.parse(String(headers["date"])) || now.getTime())) || 0;
}
