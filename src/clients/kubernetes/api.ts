import { request } from "node:https";
import { setTimeout as delay } from "node:timers/promises";
import type { WebSocket } from "ws";
import { CastleError } from "../../support/errors/castle-error.ts";
import { noteFailedRequest } from "../../support/failed-requests.ts";
import { parseJson } from "../../support/json.ts";
import type { Secret } from "../../support/secret.ts";
import { type ControlPlaneRequest, ControlPlanesAgent } from "./control-planes-agent.ts";
import { type ApiCredentials, readCredentials } from "./credentials.ts";

export interface ApiCall {
  readonly method?: "GET" | "PATCH" | "POST" | "PUT" | "DELETE";
  /** With the query: /api/v1/namespaces?dryRun=All */
  readonly path: string;
  readonly body?: unknown;
  readonly contentType?: string;
  /** Defaults to application/json. Can request metadata only, for example. */
  readonly accept?: string;
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds; 10 000 by default. */
  readonly timeout?: number;
  /** The request may take seconds, so it is not hedged, which would double the server's work. */
  readonly isCostly?: boolean;
}

/** A response from a proxied server, such as a pod. The body may not be JSON. */
export interface RawResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly bytes: Buffer;
}

export interface ApiResponse {
  readonly status: number;
  /** The response parsed as JSON, or the raw text if it is not JSON. */
  readonly body: unknown;
  /** Warnings from the server, including those of Pod Security. */
  readonly warnings: readonly string[];
}

/** Milliseconds that one call may take. */
const CALL_TIMEOUT_MS = 10_000;
/** Milliseconds without a byte after which the request is repeated on a new connection. */
const HEDGE_DELAY_MS = 2_500;
const OTHER_AUTHORITY =
  /self-signed certificate|unable to verify|unable to get.* issuer|certificate signature/i;

/** Opens a client, and closes it when the work has ended. @throws CastleError kubernetes/kubeconfig */
export async function withApi<T>(kubeconfig: Secret, work: (api: KubernetesApi) => Promise<T>): Promise<T> {
  const api = new KubernetesApi(kubeconfig);
  try {
    return await work(api);
  } finally {
    api.close();
  }
}

/** A minimal Kubernetes client for objects of any kind. Use `withApi`, or close it. */
export class KubernetesApi {
  readonly #renew: (() => Promise<Secret>) | undefined;
  #credentials: ApiCredentials;
  #renewing: Promise<void> | undefined;
  #agent: ControlPlanesAgent;

  /**
   * @param renew returns the kubeconfig with fresh credentials, called when the API refuses the present ones: an exec
   *   plugin's last for minutes
   * @throws CastleError kubernetes/kubeconfig
   */
  constructor(kubeconfig: Secret, renew?: () => Promise<Secret>) {
    this.#renew = renew;
    this.#credentials = readCredentials(kubeconfig);
    this.#agent = this.#newAgent();
  }

  close(): void {
    this.#agent.destroy();
  }

  /**
   * Returns the response for any status except an authentication failure. If the server asks for a retry, as it does
   * for objects of a new CRD, the call is retried until its timeout.
   * @throws CastleError kubernetes/unreachable, kubernetes/refused, command/interrupted
   */
  async call(call: ApiCall): Promise<ApiResponse> {
    const end = performance.now() + (call.timeout ?? CALL_TIMEOUT_MS);
    for (;;) {
      const { status, headers, bytes } = await this.fetch({
        ...call,
        timeout: Math.ceil(end - performance.now()),
      });
      const pause = retryAfter(status, headers);
      if (pause === undefined || performance.now() + pause >= end)
        return { status, body: json(bytes.toString("utf8")), warnings: warnings(headers["warning"]) };
      await delay(pause, undefined, call.signal === undefined ? {} : { signal: call.signal }).catch(() => {
        throw new CastleError("command/interrupted", { message: "the call was interrupted" });
      });
    }
  }

  /** Like `call`, but returns raw headers and bytes. */
  async fetch(call: ApiCall): Promise<RawResponse> {
    const answer = await this.#withFreshCredentials(
      () => this.#ask(call),
      ({ status }) => status === 401,
    );
    if (answer.status >= 400 && answer.status !== 404) {
      // A rejection may quote the object.
      const body = /\/(?:secrets|proxy)\b/.test(call.path) ? "" : answer.bytes.toString("utf8", 0, 2_000);
      noteFailedRequest(`Kubernetes: ${call.method ?? "GET"} ${call.path}`, `${answer.status} ${body}`);
    }
    if (answer.status !== 401) return answer;
    throw new CastleError("kubernetes/refused", {
      message: "The Kubernetes API rejected this kubeconfig (401)",
      hint: "castle kubeconfig writes a fresh one",
    });
  }

  /** Retries once if the credentials were refused and there are new ones. */
  async #withFreshCredentials<T>(ask: () => Promise<T>, isRefused: (answer: T) => boolean): Promise<T> {
    const used = this.#credentials;
    const answer = await ask();
    const renew = this.#renew;
    if (renew === undefined || !isRefused(answer)) return answer;
    // If several calls are rejected concurrently, only one renews the credentials.
    if (this.#credentials === used) {
      this.#renewing ??= this.#renewCredentials(renew).finally(() => {
        this.#renewing = undefined;
      });
      await this.#renewing;
    }
    return ask();
  }

  async #renewCredentials(renew: () => Promise<Secret>): Promise<void> {
    this.#credentials = readCredentials(await renew());
    // Client certificates are bound to the connection.
    this.#dropConnections();
  }

  async #ask({
    method = "GET",
    path,
    body,
    contentType,
    accept,
    signal,
    timeout = CALL_TIMEOUT_MS,
    isCostly = false,
  }: ApiCall): Promise<RawResponse> {
    const deadline = AbortSignal.timeout(timeout);
    const ended = signal === undefined ? deadline : AbortSignal.any([signal, deadline]);
    const text = body === undefined ? undefined : JSON.stringify(body);
    try {
      return await this.#exchangeHedged({ method, path, ended, text, contentType, accept }, isCostly);
    } catch (cause) {
      if (signal?.aborted === true) {
        throw new CastleError("command/interrupted", { message: "the call was interrupted", cause });
      }
      noteFailedRequest(`Kubernetes: ${method} ${path}`, String(cause));
      throw new CastleError("kubernetes/unreachable", {
        message: `The Kubernetes API at ${this.#credentials.server.host} does not respond: ${deadline.aborted ? `timed out after ${timeout} ms` : String(cause)}`,
        ...(OTHER_AUTHORITY.test(String(cause)) && { details: { hasOtherAuthority: true } }),
        hint: "castle status shows which machines are on",
        cause,
      });
    }
  }

  /**
   * Opens a WebSocket through the API. It is paused, so that no message is lost: the caller adds listeners, resumes it
   * and terminates it. The signal only aborts the handshake.
   * @throws CastleError kubernetes/unreachable, kubernetes/refused, command/interrupted
   */
  async upgrade(upgrade: Upgrade): Promise<WebSocket> {
    const opened = await this.#withFreshCredentials(
      () => this.#open(upgrade),
      (answer) => answer === 401,
    );
    if (typeof opened !== "number") return opened;
    throw new CastleError("kubernetes/refused", {
      message: `The Kubernetes API rejected the connection to ${upgrade.path.split("?")[0]}: ${opened}`,
      hint: "castle kubeconfig writes a kubeconfig with the required permissions",
      details: { status: opened },
    });
  }

  /** @returns the HTTP status if the upgrade is rejected */
  async #open({ path, protocol, signal }: Upgrade): Promise<WebSocket | number> {
    const { server, token } = this.#credentials;
    const { WebSocket: Client } = await import("ws");
    return new Promise<WebSocket | number>((resolve, reject) => {
      const socket = new Client(new URL(path, server), protocol, {
        ...this.#route(signal),
        perMessageDeflate: false,
        // ws masks byte by byte, unless the mask is zero. Masks protect plaintext proxies from scripts in a browser.
        generateMask: (mask) => mask.fill(0),
        headers: token === undefined ? {} : { authorization: `Bearer ${token}` },
      });
      socket.on("error", reject);
      socket.on("open", () => {
        socket.pause();
        resolve(socket);
      });
      socket.on("unexpected-response", (_request, response) => {
        resolve(response.statusCode ?? 0);
        socket.terminate();
      });
    }).catch((cause: unknown) => {
      throw new CastleError(signal.aborted ? "command/interrupted" : "kubernetes/unreachable", {
        message: `Cannot open a stream to the Kubernetes API at ${server.host}: ${String(cause)}`,
        hint: "castle status shows which machines are on",
        cause,
      });
    });
  }

  /**
   * A hedged request: a reused connection may lead to a control plane that has lost power, so a call without a response
   * is repeated on a new connection. The first stays open, because a busy API is slow. A call on a new connection is
   * not repeated: the server has just accepted it, and another call would only add load. Calls that must not run twice
   * are sent once.
   */
  async #exchangeHedged(exchange: Exchange, isCostly: boolean): Promise<RawResponse> {
    if (exchange.method === "POST") return this.#exchange(exchange);
    const settled = new AbortController();
    const ended = AbortSignal.any([exchange.ended, settled.signal]);
    let hedgeTimer: NodeJS.Timeout | undefined;
    let onKeptOrByte: (() => void) | undefined;
    const hedge = new Promise<void>((resolve) => {
      if (isCostly) return;
      // Do not repeat a request whose response is arriving, which would only slow it down.
      onKeptOrByte = () => {
        hedgeTimer = hedgeTimer?.refresh() ?? setTimeout(resolve, HEDGE_DELAY_MS);
      };
    });
    const first = this.#exchange({ ...exchange, ended, onKeptOrByte: () => onKeptOrByte?.() });
    const another = () => {
      this.#dropConnections();
      return this.#exchange({ ...exchange, ended });
    };
    const answer = first.catch((error: unknown) => {
      if (error instanceof LostConnection) return another();
      throw error;
    });
    const later = hedge.then(another);
    try {
      return await Promise.race([answer, later.catch(() => answer)]);
    } finally {
      settled.abort();
      clearTimeout(hedgeTimer);
    }
  }

  /** Calls in flight are allowed to finish; the next call opens a new connection. */
  #dropConnections(): void {
    const left = this.#agent;
    this.#agent = this.#newAgent();
    for (const sockets of Object.values(left.freeSockets))
      for (const socket of sockets ?? []) socket.destroy();
  }

  #route(signal: AbortSignal): ControlPlaneRequest {
    return { agent: this.#agent, signal, connectSignal: signal };
  }

  #newAgent(): ControlPlanesAgent {
    const { server, alternatives, tls } = this.#credentials;
    return new ControlPlanesAgent([server, ...alternatives], { keepAlive: true, ...tls });
  }

  #exchange({
    method,
    path,
    ended,
    text,
    contentType,
    accept,
    onKeptOrByte,
  }: Exchange): Promise<RawResponse> {
    const { server, token } = this.#credentials;
    return new Promise((resolve, reject) => {
      const outgoing = request(new URL(path, server), {
        method,
        ...this.#route(ended),
        headers: {
          accept: accept ?? "application/json",
          ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
          ...(text !== undefined && {
            "content-type": contentType ?? "application/json",
            "content-length": Buffer.byteLength(text),
          }),
        },
      });
      outgoing.on("socket", () => {
        if (outgoing.reusedSocket) onKeptOrByte?.();
      });
      outgoing.on("error", (error) => reject(outgoing.reusedSocket ? new LostConnection(error) : error));
      outgoing.on("response", (response) => {
        const chunks: Buffer[] = [];
        response.on("data", (chunk: Buffer) => {
          chunks.push(chunk);
          onKeptOrByte?.();
        });
        response.on("error", reject);
        response.on("end", () =>
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            bytes: Buffer.concat(chunks),
          }),
        );
      });
      outgoing.end(text);
    });
  }
}

interface Upgrade {
  readonly path: string;
  readonly protocol: string;
  readonly signal: AbortSignal;
}

/** A reused connection was closed by the server. */
class LostConnection extends Error {
  constructor(cause: Error) {
    super(cause.message, { cause });
  }
}

interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly ended: AbortSignal;
  readonly text: string | undefined;
  readonly contentType: string | undefined;
  readonly accept: string | undefined;
  /** Called if the connection was kept from an earlier call, and whenever some of the response arrives. */
  readonly onKeptOrByte?: () => void;
}

/** The delay that a busy server requests, converted from seconds to milliseconds. */
function retryAfter(status: number, headers: RawResponse["headers"]): number | undefined {
  const seconds = headers["retry-after"];
  if ((status !== 429 && status < 500) || typeof seconds !== "string") return undefined;
  return /^\d+$/.test(seconds) ? Number(seconds) * 1_000 : undefined;
}

function json(text: string): unknown {
  const value = parseJson(text);
  return value === undefined ? text : value;
}

/** Parses a comma-separated list of `299 - "TEXT"`. */
function warnings(header: string | string[] | undefined): readonly string[] {
  return [...(header ?? "").toString().matchAll(/299 - "((?:[^"\\]|\\.)*)"/g)].map(([, words = ""]) =>
    words.replace(/\\(.)/g, "$1"),
  );
}
