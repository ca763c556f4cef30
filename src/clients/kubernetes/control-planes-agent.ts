import { once } from "node:events";
import { Agent, type AgentOptions, type RequestOptions } from "node:https";
import { Socket } from "node:net";
import { connect as connectTls, createSecureContext, type SecureContext } from "node:tls";
import type { Duplex } from "node:stream";
import { dial } from "../../support/dial.ts";
import { connectFirst } from "../../support/connect-first.ts";

/** If a control plane has not accepted the connection after this time, the next one is tried in parallel. */
const NEXT_SERVER_DELAY_MS = 250;
/** The total timeout for all servers. */
const DIAL_TIMEOUT_MS = 8_000;
/**
 * If a control plane has accepted but not finished the TLS handshake after this time, the others are tried in parallel.
 */
const HANDSHAKE_DELAY_MS = 1_500;

export interface ControlPlaneRequest extends RequestOptions {
  /** A copy of the request's `signal`, which Node.js does not pass to agents. */
  readonly connectSignal?: AbortSignal;
}

/**
 * Connects to the first API server that completes a TLS handshake, because a hung server still accepts TCP connections.
 * Each certificate is verified against that server's address.
 */
export class ControlPlanesAgent extends Agent {
  readonly #servers: readonly URL[];
  /** Made once: reading the certificates takes longer than the rest of a connection. */
  #secureContext: SecureContext | undefined;

  constructor(servers: readonly URL[], options: AgentOptions) {
    super(options);
    this.#servers = servers;
  }

  override createConnection(
    request: ControlPlaneRequest,
    callback?: (error: Error | null, stream: Duplex) => void,
  ): Duplex | null | undefined {
    void this.#provide(request, callback);
    return undefined;
  }

  async #provide(
    request: ControlPlaneRequest,
    callback: ((error: Error | null, stream: Duplex) => void) | undefined,
  ): Promise<void> {
    try {
      const socket = await this.#connect(request);
      callback?.(null, socket);
    } catch (error) {
      // Node ignores the stream if an error is passed.
      callback?.(error instanceof Error ? error : new Error(String(error)), new Socket());
    }
  }

  #connect({ servername, connectSignal }: ControlPlaneRequest): Promise<Socket> {
    const failed = new AbortController();
    const signals = connectSignal === undefined ? [failed.signal] : [failed.signal, connectSignal];
    return connectFirst(
      [...this.#servers.keys()],
      (skipped, signal) =>
        this.#open(this.#servers.slice(skipped), servername, signal).catch((error: unknown) => {
          // The first attempt had all servers to choose from.
          if (skipped === 0) failed.abort(error);
          throw error;
        }),
      { attemptDelay: HANDSHAKE_DELAY_MS, signal: AbortSignal.any(signals) },
    );
  }

  async #open(servers: readonly URL[], servername: string | undefined, signal: AbortSignal): Promise<Socket> {
    const { socket, hostname } = await dialFirst(servers, signal);
    const secureContext = (this.#secureContext ??= createSecureContext(this.options));
    // The name that the certificate must have: the dialed host, or the one that the kubeconfig gives instead.
    const name = { host: hostname, ...(servername && { servername }) };
    const secure = connectTls({ ...this.options, ...name, secureContext, socket });
    try {
      await once(secure, "secureConnect", { signal });
      return secure;
    } catch (error) {
      secure.on("error", () => undefined).destroy();
      throw error;
    }
  }
}

async function dialFirst(
  servers: readonly URL[],
  ended: AbortSignal,
): Promise<{ readonly socket: Socket; readonly hostname: string }> {
  const hostnames = new Map<Socket, string>();
  const timeout = AbortSignal.timeout(DIAL_TIMEOUT_MS);
  const socket = await connectFirst(
    servers,
    async ({ hostname, port }, signal) => {
      const opened = await dial(hostname, Number(port === "" ? 443 : port), AbortSignal.any([signal, ended]));
      hostnames.set(opened, hostname);
      return opened;
    },
    { attemptDelay: NEXT_SERVER_DELAY_MS, signal: timeout },
  );
  return { socket, hostname: hostnames.get(socket) ?? "" };
}
