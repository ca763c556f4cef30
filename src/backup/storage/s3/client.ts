import { createHash } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../../errors/castle-error.ts";
import { abortAfter } from "../../../support/abort-after.ts";
import { LONG_CONNECT_TIMEOUT_MS, sendRequest } from "../../../support/http.ts";
import { type S3Credentials, type S3Request, signHeaders, encodeStrict } from "./signature.ts";
import { env } from "node:process";

export interface S3Connection {
  /** https://host:port, without a path. */
  readonly endpoint: string;
  readonly bucket: string;
  readonly credentials: S3Credentials;
  readonly now: () => Date;
  readonly signal: AbortSignal;
}

export interface S3Response {
  readonly status: number;
  readonly bytes: Buffer;
}

/** Long enough to transfer a whole backup. */
const REQUEST_TIMEOUT_MS = 300_000;
/** The delays before retrying a request if the server is busy or does not respond. */
const RETRY_DELAYS_MS = [200, 1_000] as const;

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
    {
      query = {},
      body,
    }: { readonly query?: Readonly<Record<string, string>>; readonly body?: Uint8Array } = {},
  ): Promise<S3Response> {
    const { endpoint, bucket } = this.#place;
    const path = [bucket, ...(key?.split("/") ?? [])].map(encodeStrict).join("/");
    const url = new URL(`${endpoint}/${path}`);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
    for (const retryDelay of [...RETRY_DELAYS_MS, undefined]) {
      const answer = await this.#once({ method, url, body }).catch((error: unknown) => {
        this.#place.signal.throwIfAborted();
        return { cause: error };
      });
      if ("status" in answer && (answer.status < 300 || answer.status === 404)) return answer;
      const failure = "status" in answer ? this.#refused(method, url, answer) : this.#silent(answer.cause);
      if (retryDelay === undefined || ("status" in answer && answer.status < 500)) throw failure;
      await delay(retryDelay, undefined, { signal: this.#place.signal });
    }
    throw new Error("unreachable: the last attempt returns or throws");
  }

  async #once(request: S3Request): Promise<S3Response> {
    const { credentials, now, signal } = this.#place;
    const { body } = request;
    // A bucket with Object Lock rejects uploads without this checksum.
    const sum = body === undefined ? {} : { "content-md5": createHash("md5").update(body).digest("base64") };
    const headers = signHeaders({ ...request, headers: sum }, credentials, now());
    const response = await sendRequest(request.url, {
      method: request.method,
      headers,
      body: body ?? null,
      env,
      connectTimeout: LONG_CONNECT_TIMEOUT_MS,
      headersTimeout: REQUEST_TIMEOUT_MS,
      bodyTimeout: REQUEST_TIMEOUT_MS,
      signal: abortAfter(signal, REQUEST_TIMEOUT_MS),
    });
    return { status: response.statusCode, bytes: Buffer.from(await response.body.arrayBuffer()) };
  }

  #silent(cause: unknown): CastleError {
    return new CastleError("backup/place", {
      message: `${this.#place.endpoint} does not respond: ${errorReason(cause)}`,
      hint: "check AWS_ENDPOINT_URL_S3 and AWS_REGION; behind a proxy, list a local server in NO_PROXY",
      cause,
    });
  }

  #refused(method: string, url: URL, { status, bytes }: S3Response): CastleError {
    const { endpoint, bucket } = this.#place;
    const text = bytes.toString("utf8");
    const reported = [elementText(text, "Code"), elementText(text, "Message")].filter(
      (part) => part !== undefined,
    );
    return new CastleError("backup/place", {
      message: `${endpoint} rejected ${method} in bucket ${bucket}: ${status}${reported.length === 0 ? "" : ` ${reported.join(": ")}`}`,
      hint: "check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION",
      details: { status, path: url.pathname },
    });
  }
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
