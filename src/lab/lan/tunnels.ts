import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { decode, encode, RECURSION_AVAILABLE, RECURSION_DESIRED } from "dns-packet";
import { sha256 } from "../../support/sha256.ts";
import { tunnelRequestShape, tunnelResponseShape } from "../uplink/protocol.ts";
import { readLine } from "./agent-protocol.ts";
import { TUNNEL_DNS_PORT } from "./dns.ts";
import { TUNNEL_PREFIX } from "./namespace.ts";
import { splice } from "./splice.ts";

const MAX_HOSTS = 1024;
const NXDOMAIN = 3;

/**
 * Resolves public names for the LAN. Each name gets an address of the gateway, and connections to that address are passed
 * to the daemon under the name. Clients need no proxy settings, and TLS stays end to end.
 */
export async function serveTunnels(daemon: string): Promise<{ close(): Promise<void> }> {
  const tunnels = new Tunnels(daemon);
  const socket = createSocket("udp4");
  socket.on("message", (query, { address, port }) => {
    answerQuery(query, tunnels)
      .then((answer) => socket.send(answer, port, address))
      // A malformed query gets no answer.
      .catch(() => undefined);
  });
  await once(socket.bind(TUNNEL_DNS_PORT, "127.0.0.1"), "listening");
  return {
    close: async () => {
      tunnels.trim(0);
      await once(socket.close(), "close");
    },
  };
}

async function answerQuery(query: Buffer, tunnels: Tunnels): Promise<Buffer> {
  const { id, questions = [] } = decode(query);
  const { name = "", type } = questions[0] ?? {};
  const data = await tunnels.open(name.toLowerCase()).catch(() => undefined);
  return encode({
    id,
    type: "response",
    flags: RECURSION_DESIRED | RECURSION_AVAILABLE | (data === undefined ? NXDOMAIN : 0),
    questions,
    answers: data !== undefined && type === "A" ? [{ name, type, ttl: 5, data }] : [],
  });
}

class Tunnels {
  readonly #daemon: string;
  /** By address, the least recently resolved first. */
  readonly #hosts = new Map<string, { readonly host: string; readonly servers: readonly Server[] }>();

  constructor(daemon: string) {
    this.#daemon = daemon;
  }

  /** @returns the host's address on the LAN @throws Error if the daemon refuses */
  async open(host: string): Promise<string> {
    const { connection, ports } = await this.#callDaemon(host);
    connection.destroy();
    const address = this.#selectAddress(host);
    const servers =
      this.#hosts.get(address)?.servers ?? ports.map((port) => this.#listen(host, address, port));
    this.#hosts.delete(address);
    this.#hosts.set(address, { host, servers });
    this.trim(MAX_HOSTS);
    return address;
  }

  trim(size: number): void {
    for (const [address, { servers }] of this.#hosts) {
      if (this.#hosts.size <= size) return;
      for (const server of servers) server.close();
      this.#hosts.delete(address);
    }
  }

  /** Derived from the name, so that a cached answer does not lead to another host after a restart. */
  #selectAddress(host: string): string {
    for (let hash = sha256(host); ; hash = sha256(hash)) {
      const address = [TUNNEL_PREFIX, ...Buffer.from(hash.slice(0, 4), "hex")].join(".");
      if ((this.#hosts.get(address)?.host ?? host) === host) return address;
    }
  }

  #listen(host: string, address: string, port: number): Server {
    const options = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 };
    const server = createServer(options, (client) => {
      client.on("error", () => client.destroy());
      this.#callDaemon(host, port).then(
        ({ connection }) => splice(client, connection),
        () => client.destroy(),
      );
    });
    return server.on("error", () => server.close()).listen(port, address);
  }

  async #callDaemon(host: string, port?: number): Promise<{ connection: Socket; ports: number[] }> {
    const request = tunnelRequestShape.parse({ host, port });
    const connection = connect({ path: this.#daemon, allowHalfOpen: true });
    try {
      connection.write(`${JSON.stringify(request)}\n`);
      return { connection, ports: tunnelResponseShape.parse(JSON.parse(await readLine(connection))) };
    } catch (error) {
      connection.destroy();
      throw error;
    }
  }
}
