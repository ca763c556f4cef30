import { Agent as PlainAgent, request as plainRequest } from "node:http";
import { Agent as SecureAgent, request as secureRequest } from "node:https";
import { isIP } from "node:net";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { abortAfter } from "../../../support/abort-after.ts";

/** A response of a server, with the bytes as transferred. */
export interface HttpResponse {
  readonly status: number;
  readonly header: (name: string) => string | undefined;
  readonly bytes: Uint8Array;
}

/** Requests a path with a leading slash. @throws CastleError publish/no-answer, kubernetes/… without a response */
export type HttpRequester = (path: string, signal: AbortSignal) => Promise<HttpResponse>;

/** A public URL of a site. */
export interface SiteEndpoint {
  readonly url: string;
  readonly request: HttpRequester;
}

interface WebAddress {
  readonly host: string;
  readonly secure: boolean;
  /** Address to connect to if DNS does not work from here. */
  readonly at?: { readonly host: string; readonly port: number } | undefined;
  /** PEM of the authorities to trust instead of the public ones. */
  readonly ca?: string | undefined;
  /** False: accept any certificate, and only compare the content. */
  readonly verified?: boolean;
  /** Milliseconds without data before a request fails; 5000 by default. */
  readonly idleTimeout?: number;
  /** False: each request has a connection of its own, which ends with it. */
  readonly keepAlive?: boolean;
  /** A longer response fails. */
  readonly maxBytes?: number;
}

/** Milliseconds. */
const IDLE_TIMEOUT_MS = 5_000;
/** Timeout for a whole response. */
const RESPONSE_TIMEOUT_MS = 60_000;

/** A site's public URL, without any cache. */
export function createWebEndpoint({
  host,
  secure,
  at,
  ca,
  verified = true,
  idleTimeout = IDLE_TIMEOUT_MS,
  keepAlive = true,
  maxBytes = Infinity,
}: WebAddress): SiteEndpoint {
  const origin = `${secure ? "https" : "http"}://${host}`;
  const request = secure ? secureRequest : plainRequest;
  // TLS handshakes take longer than pages. Open connections end with the process.
  const agent = new (secure ? SecureAgent : PlainAgent)({ keepAlive, maxSockets: 2 });
  const get: HttpRequester = (path, signal) =>
    new Promise((resolve, reject) => {
      const sent = request({
        host: at?.host ?? host,
        port: at?.port ?? (secure ? 443 : 80),
        path,
        headers: { host },
        agent,
        timeout: idleTimeout,
        signal: abortAfter(signal, RESPONSE_TIMEOUT_MS),
        rejectUnauthorized: verified,
        ...(isIP(host) === 0 ? { servername: host } : {}),
        ca,
      });
      const fail = (cause: Error) =>
        reject(
          signal.aborted
            ? new CastleError("command/interrupted", { message: "the request was interrupted", cause })
            : new CastleError("publish/no-answer", {
                message: `${origin}${path} does not respond: ${cause.message}`,
                hint: "fix DNS, ingress or certificate (NODE_EXTRA_CA_CERTS adds a custom CA), then run: castle publish --resume",
                cause,
              }),
        );
      sent.on("error", fail);
      sent.on("timeout", () => sent.destroy(new Error(`no data for ${idleTimeout} ms`)));
      sent.on("response", (response) => {
        const chunks: Buffer[] = [];
        let length = 0;
        response.on("data", (chunk: Buffer) => {
          chunks.push(chunk);
          length += chunk.length;
          if (length > maxBytes) response.destroy(new Error(`more than ${maxBytes} bytes`));
        });
        response.on("error", fail);
        response.on("end", () =>
          resolve({
            status: response.statusCode ?? 0,
            bytes: Buffer.concat(chunks),
            header: (name) => [response.headers[name]].flat()[0],
          }),
        );
      });
      sent.end();
    });
  return { url: `${origin}/`, request: get };
}
