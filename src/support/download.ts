import { unescape } from "node:querystring";
import { text } from "node:stream/consumers";
import type { Dispatcher } from "undici";
import { CastleError } from "./errors/castle-error.ts";
import { describeNetworkError, type Environment, sendRequest } from "./http.ts";
import { receiveFile, type Transfer } from "./partial-file.ts";

export interface DownloadOptions {
  /** Has HTTPS_PROXY, HTTP_PROXY and NO_PROXY, in either letter case. */
  readonly env: Environment;
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds. */
  readonly connectTimeout?: number | undefined;
  /** By default 2 GiB for a file and 32 MiB for text. */
  readonly maxBytes?: number;
  readonly onProgress?: ((bytes: number, total: number | undefined) => void) | undefined;
}

export interface DownloadFileOptions extends DownloadOptions {
  /** Its folder is created. */
  readonly file: string;
  /** Hexadecimal. Only a download with a checksum is resumed. */
  readonly sha256?: string | undefined;
}

type LimitedOptions = DownloadOptions & { readonly maxBytes: number };

const MAX_FILE_BYTES = 2 * 1024 ** 3;
const MAX_TEXT_BYTES = 32 * 1024 ** 2;
const MAX_REDIRECTS = 10;
const NOT_FOUND = new Set([403, 404, 410]);

/**
 * Downloads a file unless it is there and matches. A broken transfer is resumed for as long as each attempt gets further.
 * @throws CastleError download/unreachable, download/not-found, download/checksum-mismatch, download/too-large
 */
export async function downloadFile(url: string, options: DownloadFileOptions): Promise<void> {
  const source = parseUrl(url);
  const sha256 = options.sha256?.toLowerCase();
  let furthest = 0;
  const onProgress = (bytes: number, total: number | undefined) => {
    furthest = Math.max(furthest, bytes);
    options.onProgress?.(bytes, total);
  };
  const request = (offset: number) =>
    openTransfer(source, offset, { maxBytes: MAX_FILE_BYTES, ...options, onProgress });
  const mismatchError = (found: string) =>
    new CastleError("download/checksum-mismatch", {
      message: `${redactUrl(source)} has the SHA-256 checksum ${found}, expected ${sha256}`,
      hint: "check the mirror or proxy, then run the command again",
    });
  for (;;) {
    const before = furthest;
    try {
      return await receiveFile({ ...options, sha256, request, mismatchError });
    } catch (error) {
      const isBroken = error instanceof CastleError && error.code === "download/unreachable";
      if (!isBroken || furthest === before) throw error;
    }
  }
}

/** @throws CastleError download/unreachable, download/not-found, download/too-large */
export async function downloadText(url: string, options: DownloadOptions): Promise<string> {
  const { content } = await openTransfer(parseUrl(url), 0, { maxBytes: MAX_TEXT_BYTES, ...options });
  return text(content);
}

async function openTransfer(url: URL, offset: number, options: LimitedOptions): Promise<Transfer> {
  const response = await followRedirects(url, offset, options).catch((error: unknown) => {
    throw toDownloadError(url, error, options);
  });
  const { statusCode } = response;
  if (statusCode === 200 || (statusCode === 206 && offset > 0)) {
    const start = statusCode === 206 ? offset : 0;
    return { start, content: readBody(url, response, { ...options, start }) };
  }
  await response.body.dump();
  if (statusCode === 416 && offset > 0) return openTransfer(url, 0, options);
  if (!NOT_FOUND.has(statusCode)) throw toDownloadError(url, `HTTP ${statusCode}`, options);
  throw new CastleError("download/not-found", {
    message: `${redactUrl(url)} is not available (HTTP ${statusCode})`,
    hint: "check the version, and the mirror if you use one",
  });
}

async function followRedirects(
  source: URL,
  offset: number,
  { env, connectTimeout, signal }: DownloadOptions,
): Promise<Dispatcher.ResponseData> {
  const login = unescape(`${source.username}:${source.password}`);
  let url = source;
  for (let hop = 0; hop <= MAX_REDIRECTS; hop += 1) {
    const headers: Record<string, string> = offset === 0 ? {} : { range: `bytes=${offset}-` };
    if (login !== ":" && url.origin === source.origin) {
      headers["authorization"] = `Basic ${Buffer.from(login).toString("base64")}`;
    }
    const response = await sendRequest(url, { method: "GET", headers, env, connectTimeout, signal });
    const { location } = response.headers;
    if (response.statusCode < 300 || response.statusCode >= 400 || typeof location !== "string")
      return response;
    await response.body.dump();
    const next = new URL(location, url);
    if (url.protocol === "https:" && next.protocol !== "https:")
      throw new Error("redirected away from HTTPS");
    url = next;
  }
  throw new Error(`more than ${MAX_REDIRECTS} redirects`);
}

async function* readBody(
  url: URL,
  { headers, body }: Dispatcher.ResponseData,
  options: LimitedOptions & { readonly start: number },
): AsyncGenerator<Uint8Array> {
  const { start, maxBytes } = options;
  const length = headers["content-length"];
  const total = length === undefined ? undefined : start + Number(length);
  const chunks: AsyncIterable<Uint8Array> = body;
  let bytes = start;
  try {
    for await (const chunk of chunks) {
      bytes += chunk.byteLength;
      if ((total ?? bytes) > maxBytes) {
        throw new CastleError("download/too-large", {
          message: `${redactUrl(url)} is larger than ${maxBytes} bytes`,
          hint: "check the mirror or proxy",
        });
      }
      yield chunk;
      options.onProgress?.(bytes, total);
    }
  } catch (error) {
    throw toDownloadError(url, error, options);
  }
}

function toDownloadError(url: URL, error: unknown, { signal }: DownloadOptions): CastleError {
  if (error instanceof CastleError) return error;
  if (signal?.aborted === true) {
    return new CastleError("command/interrupted", {
      message: `the download of ${redactUrl(url)} was interrupted`,
    });
  }
  return new CastleError("download/unreachable", {
    message: `cannot download ${redactUrl(url)}: ${describeNetworkError(error)}`,
    hint: "check the network, or set HTTPS_PROXY or CASTLE_MIRROR, then run the command again",
  });
}

function parseUrl(url: string): URL {
  if (/^https?:\/\//i.test(url) && URL.canParse(url)) return new URL(url);
  throw new CastleError("download/invalid-url", {
    message: "a download address is not an http:// or https:// URL",
    hint: "check CASTLE_MIRROR and CASTLE_DEBIAN_MIRROR",
  });
}

/** Without credentials and query. */
function redactUrl({ origin, pathname }: URL): string {
  return `${origin}${pathname}`;
}
