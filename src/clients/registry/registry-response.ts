import { text as readText } from "node:stream/consumers";
import type { Dispatcher } from "undici";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { parseJson } from "../../support/json.ts";
import { retryAfter } from "./registry-retry.ts";

export type RegistryResponse = Dispatcher.ResponseData;

/** The registry and the request, for error messages. */
export interface RequestSubject {
  readonly host: string;
  readonly what: string;
  /** The request brings a manifest whose blobs the registry took a moment ago, and may have to find first. */
  readonly isManifest?: boolean;
}

/** Characters of a registry's own message that an error quotes. */
const MAX_REASON_LENGTH = 300;
/** Milliseconds until a registry knows what was uploaded to it. */
const SETTLE_DELAY_MS = 2_000;

/** As in containerd, for manifests. */
export const MAX_DOCUMENT_BYTES = 4 << 20;

/** For content that is read into memory. @throws CastleError image/registry-refused */
export async function* limitDocument(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let size = 0;
  for await (const chunk of content) {
    size += chunk.byteLength;
    if (size > MAX_DOCUMENT_BYTES) {
      throw new CastleError("image/registry-refused", {
        message: "the registry sent a document of more than 4 MiB",
        details: { status: 502 },
      });
    }
    yield chunk;
  }
}

/**
 * Passes a response of one of these statuses and turns the others into errors.
 * @throws CastleError image/not-found, image/registry-busy, image/digest-mismatch, image/registry-refused
 */
export async function assertStatus(
  response: RegistryResponse,
  codes: readonly number[],
  { host, what, isManifest = false }: RequestSubject,
): Promise<void> {
  const { statusCode } = response;
  if (codes.includes(statusCode)) return;
  const text = await readText(limitDocument(response.body)).catch(() => "");
  const reason = extractReason(text);
  const message = `${host} returned HTTP ${statusCode} for ${what}${reason === "" ? "" : `: ${reason}`}`;
  if (isManifest && /BLOB_UNKNOWN|unknown blob/i.test(text)) {
    throw new CastleError("image/registry-busy", {
      message,
      hint: "run the command again; completed uploads are reused",
      details: { status: statusCode, retryAfter: SETTLE_DELAY_MS },
    });
  }
  if (statusCode === 404) throw new CastleError("image/not-found", { message: `${host} has no ${what}` });
  const busy = busyError(response, message);
  if (busy !== undefined) throw busy;
  if (/DIGEST_INVALID|SIZE_INVALID/.test(text)) throw new CastleError("image/digest-mismatch", { message });
  throw new CastleError("image/registry-refused", {
    message,
    ...(statusCode === 413
      ? {
          hint: `a proxy in front of ${host} limits the request size: increase the limit to fit the largest layer`,
        }
      : {}),
    details: { status: statusCode },
  });
}

/** Returns the error for a busy registry; undefined for any other status. */
export function busyError(
  { statusCode, headers }: RegistryResponse,
  message: string,
): CastleError | undefined {
  if (statusCode !== 429 && statusCode < 500) return undefined;
  if (/pull rate limit/i.test(message)) {
    return new CastleError("image/registry-busy", {
      message,
      hint: "run docker login to get a higher pull limit, or wait a few hours for it to reset",
      details: { status: statusCode, isLasting: true },
    });
  }
  const wait = retryAfter(headerText(headers["retry-after"]), Date.now());
  return new CastleError("image/registry-busy", {
    message,
    hint: "run the command again later; completed uploads are reused",
    details: { status: statusCode, ...(wait === undefined ? {} : { retryAfter: wait }) },
  });
}

/** The reason that a registry, or its token server, gives for a refusal; empty if it gives none. */
export async function readReason({ body }: RegistryResponse): Promise<string> {
  return extractReason(await readText(limitDocument(body)).catch(() => ""));
}

const errorsShape = z.object({
  errors: z.array(z.object({ code: z.string().default(""), message: z.string().default("") })).min(1),
});
const detailsShape = z.object({ details: z.string() });

/** Reads the reason from the protocol's list of errors, Docker Hub's `details`, or plain text. HTML is ignored. */
function extractReason(text: string): string {
  const json = parseJson(text);
  const listed = errorsShape.safeParse(json).data?.errors;
  const reason =
    listed?.map(({ code, message }) => [code, message].filter(Boolean).join(": ")).join("; ") ??
    detailsShape.safeParse(json).data?.details ??
    (/^\s*<(?:!doctype|html)/i.test(text) ? "" : text);
  return reason.replaceAll(/\s+/g, " ").trim().slice(0, MAX_REASON_LENGTH);
}

/** Node gives a header as text, or as a list where it came more than once. */
export function headerText(value: string | string[] | undefined): string {
  return Array.isArray(value) ? value.join(", ") : (value ?? "");
}
