import { once } from "node:events";
import {
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  type Server,
  type ServerResponse,
  createServer,
  request,
} from "node:http";
import { type Duplex, pipeline } from "node:stream";
import { connect } from "node:tls";
import { z } from "zod";
import { writeFileAtomic } from "../../support/write-file.ts";
import { type ProxiedSite, proxiedSiteShape } from "../daemon/control-protocol.ts";
import { dialLan } from "./dial.ts";
import { listenOnLoopback } from "./loopback.ts";
import { tryReadJson } from "../../support/json.ts";

export interface SiteProxyOptions {
  /** The agent's unix socket. */
  readonly socket: string;
  /** File in the lab's state that keeps port and sites. */
  readonly file: string;
  /** PEM of the authorities that certified the sites. */
  readonly roots: () => string | undefined;
  /** The ingress' port; 443 by default, 80 for a site without a certificate. */
  readonly port?: number;
}

/** Milliseconds that the ingress has to accept. An answer may take as long as the browser waits. */
const CONNECT_TIMEOUT_MS = 5_000;

const noteShape = z.object({
  port: z.int().min(0).max(65_535).default(0),
  sites: z.array(proxiedSiteShape).default([]),
});

/**
 * The proxy that a browser on this machine opens: http://NAME.localhost:PORT/, which browsers resolve to the loopback
 * and treat as secure. The request continues to the ingress under the site's real name, and over HTTPS its certificate
 * is verified. Nothing is written to /etc/hosts, and the browser need not trust an authority of the lab.
 */
export class SiteProxy {
  readonly #options: SiteProxyOptions;
  #server: Server | undefined;
  #port = 0;
  #sites: readonly ProxiedSite[] = [];
  /** WebSockets, which the server no longer closes by itself. */
  readonly #upgraded = new Set<Duplex>();

  constructor(options: SiteProxyOptions) {
    this.#options = options;
  }

  /** Restores the port and the sites from the lab's state. */
  async resume(): Promise<void> {
    const note = await tryReadJson(this.#options.file);
    const { port, sites } = noteShape.catch({ port: 0, sites: [] }).parse(note);
    if (sites.length === 0) return;
    this.#port = port;
    await this.setSites(sites);
  }

  /** Serves these sites, and the earlier ones with other names. @returns the port on 127.0.0.1 */
  async setSites(sites: readonly ProxiedSite[]): Promise<number> {
    this.#sites = [...sites, ...this.#sites.filter(({ name }) => !sites.some((site) => site.name === name))];
    if (this.#server === undefined) {
      const server = createServer((incoming, response) => void this.#serve(incoming, response));
      server.on("upgrade", (incoming, socket, head) => void this.#upgrade(incoming, socket, head));
      this.#port = await listenOnLoopback(server, this.#port).catch(() => listenOnLoopback(server, 0));
      this.#server = server;
    }
    const note = { port: this.#port, sites: this.#sites };
    await writeFileAtomic(this.#options.file, `${JSON.stringify(note, undefined, 2)}\n`);
    return this.#port;
  }

  async close(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return;
    server.closeAllConnections();
    for (const socket of this.#upgraded) socket.destroy();
    await new Promise((resolve) => server.close(resolve));
  }

  #findSite({ headers: { host = "" } }: IncomingMessage): ProxiedSite | undefined {
    const name = /^(.*)\.localhost(?::\d+)?$/.exec(host)?.[1];
    return this.#sites.find((one) => one.name === name);
  }

  /** Passes a WebSocket's handshake on, and then the bytes in both directions. */
  async #upgrade(incoming: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    this.#upgraded.add(socket);
    socket.on("close", () => this.#upgraded.delete(socket)).on("error", () => socket.destroy());
    const site = this.#findSite(incoming);
    const connection = site && (await this.#connect(site).catch(() => undefined));
    if (site === undefined || connection === undefined) {
      socket
        .resume()
        .end(`HTTP/1.1 ${site ? "502 Bad Gateway" : "404 Not Found"}\r\nconnection: close\r\n\r\n`);
      return;
    }
    const headers = Object.entries(rewriteRequest(site, incoming.headers)).map(
      ([key, value]) => `${key}: ${String(value)}\r\n`,
    );
    connection.write(`${incoming.method} ${incoming.url} HTTP/1.1\r\n${headers.join("")}\r\n`, "latin1");
    connection.write(head);
    pipeline(socket, connection, () => undefined);
    pipeline(connection, socket, () => socket.destroy());
  }

  async #serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const site = this.#findSite(incoming);
    if (site === undefined) {
      const known = this.#sites.map((one) => `http://${one.name}.localhost:${this.#port}/`);
      sendText(
        response,
        404,
        `This cluster has no site or application at ${incoming.headers.host}. Available: ${known.join(", ")}`,
      );
      return;
    }
    try {
      const connection = await this.#connect(site);
      const { method, url: path, headers } = incoming;
      const outgoing = request({
        createConnection: () => connection,
        method,
        path,
        headers: { ...rewriteRequest(site, headers), connection: "close" },
        signal: closeSignal(response),
      });
      outgoing.on("error", (error) =>
        sendText(response, 502, `${site.host} does not respond: ${error.message}`),
      );
      outgoing.on("response", (upstream) => {
        response.writeHead(upstream.statusCode ?? 502, this.#rewriteResponse(site, upstream.headers));
        response.flushHeaders();
        pipeline(upstream, response, () => undefined);
      });
      pipeline(incoming, outgoing, () => undefined);
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      sendText(response, 502, `${site.host} at ${site.address} cannot be reached: ${why}`);
    }
  }

  async #connect({ host, address, secure }: ProxiedSite) {
    const { socket: agent, port = secure ? 443 : 80 } = this.#options;
    const socket = await dialLan(agent, address, port, { timeout: CONNECT_TIMEOUT_MS });
    // The agent's answer was read from it, which leaves it paused.
    if (!secure) return socket.resume();
    const ca = this.#options.roots();
    const secured = connect({ socket, servername: host, ...(ca === undefined ? {} : { ca }) });
    // The listener also takes an error that comes before the caller has added its own.
    await once(
      secured.on("error", () => undefined),
      "secureConnect",
    );
    return secured;
  }

  /** Rewrites the real hosts in a response, so that the browser stays at the proxy and keeps the cookies. */
  #rewriteResponse(site: ProxiedSite, headers: IncomingHttpHeaders): OutgoingHttpHeaders {
    const { "strict-transport-security": _, connection: _own, ...rest } = headers;
    const location = headers.location?.replace(
      /^(?:https?:)?\/\/([^/?#:]+)(?::\d+)?(?=[/?#]|$)/,
      (origin, host) => {
        const target = [site, ...this.#sites].find((one) => one.host === host);
        return target === undefined ? origin : `http://${target.name}.localhost:${this.#port}`;
      },
    );
    const cookies = headers["set-cookie"]?.map((cookie) => cookie.replace(/;\s*domain=[^;]*/i, ""));
    return {
      ...rest,
      ...(location === undefined ? {} : { location }),
      ...(cookies && { "set-cookie": cookies }),
    };
  }
}

/** Applications compare Origin and Referer with their host. Those of other pages stay as they are. */
function rewriteRequest({ host, secure }: ProxiedSite, headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const here = `http://${headers.host}`;
  const rewritten = { ...headers, host };
  for (const key of ["origin", "referer"] as const) {
    const value = headers[key] ?? "";
    if (`${value}/`.startsWith(`${here}/`))
      rewritten[key] = `${secure ? "https" : "http"}://${host}${value.slice(here.length)}`;
  }
  return rewritten;
}

/** Fires when the browser goes away. */
function closeSignal(response: ServerResponse): AbortSignal {
  const gone = new AbortController();
  response.on("close", () => gone.abort());
  return gone.signal;
}

function sendText(response: ServerResponse, status: number, text: string): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  response.writeHead(status, { "content-type": "text/plain; charset=utf-8" });
  response.end(`${text}\n`);
}
