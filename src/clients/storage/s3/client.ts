import { env } from "node:process";
import { Readable } from "node:stream";
import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { CHUNK_BYTES, joinChunks, splitChunks } from "../../../support/chunks.ts";
import { LONG_CONNECT_TIMEOUT_MS, sendRequest } from "../../../support/http.ts";
import { interruptible } from "../../../support/interruptible.ts";
import { computeDigest } from "../../../support/sha256.ts";
import { type ByteRange, FULL, FULL_HINT, lateError } from "../storage.ts";
import { type S3Credentials, type S3Request, signHeaders, encodeStrict } from "./signature.ts";

export interface S3Connection {
  /** https://host:port. A few servers have their API below a path. */
  readonly endpoint: string;
  readonly bucket: string;
  readonly credentials: S3Credentials;
  readonly now: () => Date;
  readonly signal: AbortSignal;
  /** Milliseconds for each request, with its retries. */
  readonly deadline?: number | undefined;
  /** Waits between two attempts. */
  readonly pause?: ((milliseconds: number) => Promise<void>) | undefined;
}

export interface S3Response {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly bytes: Buffer;
}

interface CallOptions {
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly range?: ByteRange | undefined;
}

/** A transfer may take any time, as long as it does not stall for this long. */
const IDLE_TIMEOUT_MS = 300_000;
/** A larger body is streamed. */
const LARGE_BYTES = 16 * CHUNK_BYTES;

/** A minimal S3 client. It uses path-style URLs, which all servers support. */
export class S3Client {
  readonly #place: S3Connection;

  constructor(place: S3Connection) {
    this.#place = place;
  }

  /**
   * Returns the response unless it is an error. 404 does not count as an error.
   * @param key undefined: the bucket itself
   * @throws CastleError backup/place, command/interrupted
   */
  async call(
    method: S3Request["method"],
    key: string | undefined,
    { query = {}, body, range }: CallOptions = {},
  ): Promise<S3Response> {
    const { endpoint, bucket, deadline, signal } = this.#place;
    const path = [bucket, ...(key?.split("/") ?? [])].map(encodeStrict).join("/");
    const url = new URL(`${endpoint}/${path}`);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
    const headers = {
      // A bucket with Object Lock rejects uploads without this checksum.
      ...(body && { "content-md5": computeDigest("md5", body).toString("base64") }),
      ...(range && { range: `bytes=${range.start}-${range.end}` }),
    };
    const request = { method, url, headers, body };
    if (deadline === undefined) return this.#retry(request, MAX_WAIT_MS, signal);
    const limited = abortAfter(signal, deadline);
    // Pauses get only half of the deadline, so that a busy server is reported with its status and not as a timeout.
    return interruptible(limited, this.#retry(request, deadline / 2, limited)).catch((error: unknown) => {
      throw limited.aborted && !signal.aborted ? lateError(deadline) : error;
    });
  }

  async #retry(request: S3Request, maxWait: number, signal: AbortSignal): Promise<S3Response> {
    const { now, pause = (milliseconds: number) => delay(milliseconds, undefined, { signal }) } = this.#place;
    for (let retries = 0, waited = 0; ; retries += 1) {
      const answer = await this.#once(request, signal).catch((error: unknown) => {
        signal.throwIfAborted();
        return { cause: error };
      });
      if ("status" in answer && (answer.status < 300 || answer.status === 404)) return answer;
      const next = choosePause("status" in answer ? answer : undefined, retries, now());
      if (next === undefined || waited + next > maxWait)
        throw "status" in answer ? this.#refused(request, answer) : this.#unreachableError(answer.cause);
      waited += next;
      await pause(next);
    }
  }

  async #once(request: S3Request, signal: AbortSignal): Promise<S3Response> {
    const { credentials, now } = this.#place;
    const { body } = request;
    const isLarge = body !== undefined && body.byteLength > LARGE_BYTES;
    const response = await sendRequest(request.url, {
      method: request.method,
      headers: {
        ...signHeaders(request, credentials, now()),
        ...(isLarge && { "content-length": `${body.byteLength}` }),
      },
      body: isLarge ? Readable.from(splitChunks(body)) : (body ?? null),
      env,
      connectTimeout: LONG_CONNECT_TIMEOUT_MS,
      headersTimeout: IDLE_TIMEOUT_MS,
      bodyTimeout: IDLE_TIMEOUT_MS,
      // Each request adds a listener to its signal.
      signal: AbortSignal.any([signal]),
    });
    const headers = { ...response.headers };
    const length = Number(headers["content-length"]);
    const bytes =
      length > LARGE_BYTES
        ? await joinChunks(response.body, length)
        : Buffer.from(await response.body.arrayBuffer());
    return { status: response.statusCode, headers, bytes };
  }

  #unreachableError(cause: unknown): CastleError {
    return new CastleError("backup/place", {
      message: `${this.#place.endpoint} does not respond: ${errorReason(cause)}`,
      hint: "check AWS_ENDPOINT_URL_S3 and AWS_REGION; behind a proxy, list a local server in NO_PROXY",
      cause,
    });
  }

  #refused({ method, url }: S3Request, response: S3Response): CastleError {
    const { endpoint, bucket, now } = this.#place;
    const { status, bytes } = response;
    const text = bytes.toString("utf8");
    const reported = [elementText(text, "Code"), elementText(text, "Message")].filter(
      (part) => part !== undefined,
    );
    return new CastleError("backup/place", {
      message: `${endpoint} rejected ${method} in bucket ${bucket}: ${status}${reported.length === 0 ? "" : ` ${reported.join(": ")}`}`,
      hint: isFull(response) ? FULL_HINT : chooseHint(status, readRetryAfter(response, now())),
      details: { status, path: url.pathname },
    });
  }
}

/** With 429, a quota limits the rate of requests. */
function isFull({ status, bytes }: S3Response): boolean {
  return status === 507 || (status !== 429 && FULL.test(bytes.toString("utf8")));
}

/** @param retryAfter milliseconds */
function chooseHint(status: number, retryAfter: number): string {
  if (status === 400 || status === 403)
    return "check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION";
  if (!isTransient(status)) return "check AWS_ENDPOINT_URL_S3, AWS_REGION, and who may use the bucket";
  const when = retryAfter > 0 ? `in ${Math.ceil(retryAfter / 1000)} s` : "later";
  return `the server is busy or has a fault; run the command again ${when}`;
}

/** The text of the first XML element of that name. */
export function elementText(xml: string, name: string): string | undefined {
  const text = new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml)?.[1];
  return text === undefined ? undefined : unescapeXml(text);
}

function unescapeXml(text: string): string {
  return text
    .replaceAll("&lt;", "<")
    .replaceAll("&gt;", ">")
    .replaceAll("&quot;", '"')
    .replaceAll("&apos;", "'")
    .replaceAll("&amp;", "&");
}

function errorReason(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? error.cause.message : error.message;
}

/** Together one minute. */
const PAUSES_MS = [200, 1_000, 2_000, 4_000, 8_000, 15_000, 30_000] as const;
/** A server that cannot be reached usually has a wrong address, which is reported soon. */
const CONNECTION_RETRIES = 2;
/** The limit for all pauses of a request, if `Retry-After` lengthens them. */
const MAX_WAIT_MS = 90_000;

function isTransient(status: number): boolean {
  return status === 408 || status === 429 || status >= 500;
}

/**
 * Milliseconds until the next attempt, or undefined if there is none.
 * @param response undefined if the connection has failed
 */
function choosePause(response: S3Response | undefined, retries: number, now: Date): number | undefined {
  const pause = PAUSES_MS[retries];
  if (response === undefined) return retries < CONNECTION_RETRIES ? pause : undefined;
  if (pause === undefined || !isTransient(response.status) || isFull(response)) return undefined;
  return Math.max(pause, readRetryAfter(response, now));
}

/** In milliseconds; 0 without a valid header. A date is compared with the server's own clock. */
function readRetryAfter({ headers }: S3Response, now: Date): number {
  const text = String(headers["retry-after"]).trim();
  if (/^\d+$/.test(text)) return Number(text) * 1000;
  return Math.max(0, Date.parse(text) - (Date.parse(String(headers["date"])) || now.getTime())) || 0;
}
