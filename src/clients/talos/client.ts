import { once } from "node:events";
import { type SecureContext, checkServerIdentity, createSecureContext } from "node:tls";
import {
  type CallOptions,
  type ChannelCredentials,
  Client,
  type ClientReadableStream,
  type ClientWritableStream,
  Metadata,
  type requestCallback,
  type ServiceError,
  credentials as channelCredentials,
  status,
} from "@grpc/grpc-js";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type CallAttempt, translateGrpcError } from "./grpc-errors.ts";
import type { Method } from "./schema.ts";
import type { Credentials } from "./talosconfig.ts";

/** Where to connect: a node itself, or in a lab a forward on 127.0.0.1 that leads to it. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface TalosClientOptions {
  readonly endpoint: Endpoint;
  /** What error messages call the other side, for example fortress-cp-1; host:port by default. */
  readonly name?: string;
  /** Undefined: for maintenance mode. No certificate is shown, and the node's is not verified. */
  readonly credentials?: Credentials;
}

export interface CallSettings {
  /** Milliseconds for the whole call; 10 000 by default. Streams have none by default. */
  readonly deadline?: number;
  readonly signal?: AbortSignal;
  /** Address of another node of the cluster, to which the dialed one forwards the call. */
  readonly node?: string;
}

const CALL_TIMEOUT_MS = 10_000;

// Nodes are dialed while they boot, so reconnect within a second instead of gRPC's two minutes. Proxy variables are
// ignored because the nodes are on the LAN. Each client has its own pool, so closing it closes its sockets.
const CHANNEL_OPTIONS = {
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1_000,
  "grpc.enable_http_proxy": 0,
  "grpc.use_local_subchannel_pool": 1,
  "grpc.max_receive_message_length": 32 * 1024 * 1024,
  // TLS allows no address as a server name, and Node warns of one. The node's certificate is still checked for the
  // address that was dialed, below.
  "grpc.ssl_target_name_override": "talos",
} as const;

/** For nodes in maintenance mode. It has no CAs, because loading Node's defaults takes 100 ms each time. */
let unverified: SecureContext | undefined;

/** One connection to the machine API of one node. Cheap to make; nothing is dialed before the first call. */
export class TalosClient {
  readonly name: string;
  readonly #target: string;
  readonly #channelCredentials: ChannelCredentials;
  readonly #trusted: boolean;
  #channel: Client | undefined;

  constructor({ endpoint, name, credentials }: TalosClientOptions) {
    this.#target = `${endpoint.host}:${endpoint.port}`;
    this.name = name ?? this.#target;
    this.#trusted = credentials !== undefined;
    this.#channelCredentials =
      credentials === undefined
        ? channelCredentials.createFromSecureContext((unverified ??= createSecureContext({ ca: [] })), {
            rejectUnauthorized: false,
            checkServerIdentity: () => undefined,
          })
        : channelCredentials.createSsl(
            Buffer.from(credentials.authority),
            Buffer.from(credentials.key.reveal()),
            Buffer.from(credentials.certificate),
            { checkServerIdentity: (_name, certificate) => checkServerIdentity(endpoint.host, certificate) },
          );
  }

  /** @throws CastleError talos/…, command/interrupted */
  async call<Request extends object, Response extends object>(
    method: Method<Request, Response>,
    request: Request,
    settings: CallSettings = {},
  ): Promise<Response> {
    return this.#awaitResponse<Response>(method, settings, (channel, options, respond) =>
      channel.makeUnaryRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        request,
        nodeMetadata(settings.node),
        options,
        respond,
      ),
    );
  }

  /**
   * Yields what the node sends until it ends the stream, `settings.deadline` passes or `settings.signal` fires; leaving
   * the loop cancels the call.
   * @throws CastleError talos/…, command/interrupted
   */
  async *stream<Request extends object, Response extends object>(
    method: Method<Request, Response>,
    request: Request,
    settings: CallSettings = {},
  ): AsyncGenerator<Response, void, undefined> {
    const attempt = this.#attempt(method, { ...settings, deadline: settings.deadline ?? Infinity });
    const channel = this.#open(attempt);
    const call: ClientReadableStream<Response> = channel.makeServerStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      nodeMetadata(settings.node),
      callOptions(attempt.deadline),
    );
    const abort = () => call.cancel();
    settings.signal?.addEventListener("abort", abort, { once: true });
    try {
      const parts: AsyncIterable<Response> = call;
      yield* parts;
    } catch (error) {
      if (!isServiceError(error)) throw error;
      throw this.#failure(error, attempt, channel);
    } finally {
      settings.signal?.removeEventListener("abort", abort);
      // Canceling makes the stream emit one last error, which has no listener anymore.
      call.on("error", () => undefined);
      call.cancel();
    }
  }

  /**
   * Streams the parts with backpressure and waits for the single response.
   * @throws CastleError talos/…, command/interrupted
   */
  async upload<Request extends object, Response extends object>(
    method: Method<Request, Response>,
    parts: Iterable<Request>,
    settings: CallSettings = {},
  ): Promise<Response> {
    const settled = new AbortController();
    return this.#awaitResponse<Response>(method, settings, (channel, options, respond) => {
      const call = channel.makeClientStreamRequest(
        method.path,
        method.requestSerialize,
        method.responseDeserialize,
        nodeMetadata(settings.node),
        options,
        (error, response) => {
          settled.abort();
          respond(error, response);
        },
      );
      // The callback above receives any error.
      writeAll(parts, call, settled.signal).catch(() => call.cancel());
      return call;
    });
  }

  /** Closes the connection once calls in flight have finished. Calls that are waiting for a connection fail. */
  close(): void {
    this.#channel?.close();
    this.#channel = undefined;
  }

  /** Begins a call that has one response, and cancels it when the signal fires. */
  async #awaitResponse<Response>(
    method: { path: string },
    settings: CallSettings,
    begin: (channel: Client, options: CallOptions, respond: requestCallback<Response>) => { cancel(): void },
  ): Promise<Response> {
    const attempt = this.#attempt(method, settings);
    const channel = this.#open(attempt);
    return await new Promise<Response>((resolve, reject) => {
      const call = begin(channel, callOptions(attempt.deadline), (error, response) => {
        settings.signal?.removeEventListener("abort", abort);
        if (error !== null) reject(this.#failure(error, attempt, channel));
        else if (response === undefined) reject(emptyResponseError(attempt));
        else resolve(response);
      });
      const abort = () => call.cancel();
      settings.signal?.addEventListener("abort", abort, { once: true });
    });
  }

  #open({ call, node, signal }: CallAttempt): Client {
    if (signal?.aborted === true) {
      throw new CastleError("command/interrupted", { message: `${call} to ${node} was interrupted` });
    }
    return (this.#channel ??= new Client(this.#target, this.#channelCredentials, CHANNEL_OPTIONS));
  }

  #attempt(method: { path: string }, settings: CallSettings): CallAttempt {
    const via = settings.node === undefined ? this.name : `${settings.node} (via ${this.name})`;
    const call = method.path.slice(method.path.lastIndexOf("/") + 1);
    return {
      node: via,
      call,
      deadline: settings.deadline ?? CALL_TIMEOUT_MS,
      trusted: this.#trusted,
      signal: settings.signal,
    };
  }

  /** After a timeout the connection may lead to a machine that is gone: the next call opens a new one. */
  #failure(error: ServiceError, attempt: CallAttempt, channel: Client): CastleError {
    if (error.code === status.DEADLINE_EXCEEDED && this.#channel === channel) this.close();
    return translateGrpcError(error, attempt);
  }
}

/** Writes the parts with backpressure. */
async function writeAll<Part>(
  parts: Iterable<Part>,
  call: ClientWritableStream<Part>,
  settled: AbortSignal,
): Promise<void> {
  for (const part of parts) {
    if (settled.aborted) return;
    if (!call.write(part)) await once(call, "drain", { signal: settled });
  }
  call.end();
}

function callOptions(deadline: number): CallOptions {
  return deadline === Infinity ? {} : { deadline: Date.now() + deadline };
}

function nodeMetadata(node: string | undefined): Metadata {
  const metadata = new Metadata();
  if (node !== undefined) metadata.set("node", node);
  return metadata;
}

function emptyResponseError({ node, call }: CallAttempt): CastleError {
  return new CastleError("talos/malformed", { message: `${node} returned an empty response to ${call}` });
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && typeof error.code === "number" && "details" in error;
}
